import { defineConfig } from "vitest/config";
import { packAssets } from "./build/pack.ts";

/** `npm run dev` forwards the API to this server. */
const server = process.env.LARCH_ADDR ?? "http://localhost:3100";

export default defineConfig({
  // Relative addresses work behind any path prefix.
  base: "./",
  plugins: [packAssets()],
  css: { modules: { generateScopedName: scopedName } },
  build: {
    outDir: "../crates/ui/assets",
    emptyOutDir: true,
    target: "es2023",
    cssCodeSplit: false,
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    rolldownOptions: {
      output: { entryFileNames: "app.js", chunkFileNames: "[name].js", assetFileNames: "[name][extname]" },
    },
  },
  server: { proxy: { "^/(loki|larch|prometheus|cluster|ready|ring|log)": { target: server, ws: true } } },
  test: { include: ["src/**/*.test.ts"] },
});

/** `row` in `Rows.module.css` is `Rows_row`. A hash would depend on the folder of the checkout. */
function scopedName(name: string, file: string): string {
  return `${/(\w+)\.module\.css/.exec(file)?.[1]}_${name}`;
}
