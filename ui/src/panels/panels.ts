// The parts of Explore that load after the first rows.

export { searchedTexts } from "../logql/edit";
export { Compare } from "./Compare";
export { CreateAlert } from "./CreateAlert";
export { Details } from "./Details";
export { Empty } from "./Empty";
export { Explain } from "./Explain";
export { Export } from "./Export";
export { Fields } from "./Fields";
export { Histogram } from "./Histogram";
export { countLevels } from "./levelCounts";
export { Metric } from "./Metric";
export { Saved } from "./Saved";
export { Share } from "./Share";
