// The last step of a build: adds the licences of the bundled packages, compresses each file, and checks the sizes.

import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "fflate";
import type { Plugin, Rolldown } from "vite";

/** Compressed bytes. The first row must show quickly on a slow connection; the rest loads afterwards. */
const BUDGET_BEFORE_FIRST_ROW = 70_000;
const BUDGET_ALTOGETHER = 250_000;

export function packAssets(): Plugin {
  return {
    name: "pack-assets",
    apply: "build",
    writeBundle({ dir = "" }, bundle) {
      const chunks = Object.values(bundle).filter((file) => file.type === "chunk");
      writeFileSync(join(dir, "licenses.txt"), licences(chunks));
      const sizes = compressAll(dir);
      const first = ["index.html", "style.css", "icon.svg", ...staticImports("app.js", chunks)];
      checkBudget("before the first row", first, sizes, BUDGET_BEFORE_FIRST_ROW);
      checkBudget("altogether", [...sizes.keys()], sizes, BUDGET_ALTOGETHER);
    },
  };
}

function licences(chunks: Rolldown.OutputChunk[]): string {
  const packages = new Set<string>();
  for (const id of chunks.flatMap((chunk) => chunk.moduleIds)) {
    const name = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(id)?.[1];
    if (name) packages.add(name);
  }
  let text = "Larch's interface is licensed under Apache-2.0. It contains these packages.\n";
  for (const name of [...packages].sort()) {
    const folder = join("node_modules", name);
    const { version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry));
    text += `\n## ${name} ${version} (${license})\n\n${file ? readFileSync(join(folder, file), "utf8") : ""}`;
  }
  return text;
}

/** Node's own zlib writes other bytes on other processors, and CI compares the bytes. */
function compressAll(dir: string): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const name of readdirSync(dir)) {
    const packed = gzipSync(readFileSync(join(dir, name)), { level: 9, mem: 12, mtime: 0 });
    writeFileSync(join(dir, `${name}.gz`), packed);
    rmSync(join(dir, name));
    sizes.set(name, packed.length);
  }
  return sizes;
}

function staticImports(name: string, chunks: Rolldown.OutputChunk[]): string[] {
  const imports = chunks.find((chunk) => chunk.fileName === name)?.imports ?? [];
  return [...new Set([name, ...imports.flatMap((other) => staticImports(other, chunks))])];
}

function checkBudget(part: string, names: string[], sizes: Map<string, number>, budget: number) {
  const bytes = names.reduce((sum, name) => sum + (sizes.get(name) ?? 0), 0);
  console.log(`${part}: ${bytes} of ${budget} bytes`);
  if (bytes > budget)
    throw new Error(`the interface is too large ${part}: load more of it later, or remove code`);
}
