/** Each is distinct from its neighbours, and visible on the light and the dark canvas. */
export const COLOURS = [
  "#2a9d78",
  "#4c8bd9",
  "#d9822b",
  "#c556a8",
  "#8d76e0",
  "#23a3b8",
  "#d95555",
  "#8fa02e",
  "#a47551",
  "#7d8a96",
];
