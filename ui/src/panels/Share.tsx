import type { Search } from "../explore/search";
import { MenuItem } from "../parts/Menu";
import { copy } from "../parts/Toast";
import { tenant } from "../state/session";
import { sharedLink } from "../state/view";
import { curlCommand, larchctlCommand } from "./commands";

export function Share({ search }: { search: Search }) {
  return (
    <>
      <MenuItem onClick={() => copy(sharedLink(tenant.value, search.range), "a link with fixed times")}>
        Copy link
      </MenuItem>
      <MenuItem onClick={() => copy(curlCommand(search), "the command")}>Copy as curl</MenuItem>
      <MenuItem onClick={() => copy(larchctlCommand(search), "the command")}>Copy as larchctl</MenuItem>
    </>
  );
}
