// A picture of the work that a query causes.

import { explain, rangeParameters } from "../api/logs";
import type { PieceReport } from "../api/types";
import { isMetric, type Search } from "../explore/search";
import { FIRST_PAGE } from "../explore/useRows";
import { Dialog } from "../parts/Dialog";
import { Badge, Meter } from "../parts/Parts";
import { Problem } from "../parts/Problem";
import { isUtc } from "../state/preferences";
import { useResource } from "../state/resource";
import { view } from "../state/view";
import { sum } from "../sum";
import { formatBytes, formatCount, formatDuration, formatSpan, plural } from "../time/format";
import { durationText, metricStep, millisOf } from "../time/range";
import { advise, funnel } from "./advice";
import styles from "./Explain.module.css";

/** A query over a month can have thousands. The slowest ones matter. */
const LISTED_PIECES = 40;

const PHASES = [
  { name: "waiting", tone: "other", parts: ["queued", "waited"] },
  { name: "planning", tone: "warning", parts: ["planned"] },
  { name: "reading", tone: "info", parts: ["fetched"] },
  { name: "computing", tone: "good", parts: ["run"] },
] as const;

const PATHS: Record<string, string> = {
  kept: "from the cache",
  histograms: "from ready counts",
  columns: "on columns",
  rows: "row by row",
  index: "an estimate",
};

export function Explain({ search, onClose }: { search: Search; onClose(): void }) {
  const { query, range } = search;
  const direction: "forward" | "backward" = view.value.order === "oldest" ? "forward" : "backward";
  const shape = isMetric.value ? { step: durationText(metricStep(range)) } : { limit: FIRST_PAGE, direction };
  const pieces = useResource(
    (caller) => explain(caller, { query, ...rangeParameters(range), ...shape }),
    [search],
  );
  // An estimate plans the same chunks as the pieces that follow it.
  const reads = pieces.data?.filter(({ question }) => question !== "estimate") ?? [];
  return (
    <Dialog title="What the query reads" width={860} onClose={onClose}>
      <code class="muted">{query}</code>
      <Problem error={pieces.error} retry={pieces.reload} />
      {pieces.isLoading && <p>Running the query again, without the cache…</p>}
      {pieces.data && (
        <>
          <p class={styles.advice}>{advise(reads, isMetric.value)}</p>
          {reads.some(({ plan }) => plan?.chunks) && <Funnel pieces={reads} />}
          <Pieces pieces={pieces.data} />
        </>
      )}
    </Dialog>
  );
}

function Funnel({ pieces }: { pieces: PieceReport[] }) {
  const steps = funnel(pieces);
  const all = steps[0]?.chunks ?? 0;
  const examined = sum(pieces, ({ rows }) => rows?.looked_at);
  const passed = sum(pieces, ({ rows }) => rows?.after_filters);
  const recent = sum(pieces, ({ ingesters }) => ingesters?.rows);
  return (
    <section class={styles.section}>
      <h3>Stored chunks</h3>
      <ul class={styles.funnel}>
        {steps.map(({ name, chunks }, index) => (
          <li key={name}>
            <span>{name}</span>
            <Meter share={chunks / (all || 1)} tone={index === steps.length - 1 ? "good" : "info"} />
            <span class="number">{formatCount(chunks)}</span>
          </li>
        ))}
      </ul>
      <p class="muted">
        It read {formatBytes(sum(pieces, ({ read }) => read?.bytes))} from storage and{" "}
        {plural(recent, "recent line")} from memory. It examined {plural(examined, "line")}, and{" "}
        {formatCount(passed)} passed the filters.
      </p>
    </section>
  );
}

function milliseconds(piece: PieceReport, phases: readonly (typeof PHASES)[number][] = PHASES): number {
  const parts = phases.flatMap((phase) => phase.parts);
  return sum(parts, (part) => piece.nanoseconds?.[part]) / 1e6;
}

function Pieces({ pieces }: { pieces: PieceReport[] }) {
  const slowest = pieces.toSorted((a, b) => milliseconds(b) - milliseconds(a)).slice(0, LISTED_PIECES);
  const longest = slowest[0] ? milliseconds(slowest[0]) || 1 : 1;
  return (
    <section class={styles.section}>
      <div class="across">
        <h3 class="grow">
          {pieces.length > slowest.length ? `The slowest ${slowest.length} of ` : ""}
          {plural(pieces.length, "piece")}
        </h3>
        {PHASES.map(({ name, tone }) => (
          <Badge key={name} tone={tone}>
            {name}
          </Badge>
        ))}
      </div>
      <ul class={styles.pieces}>
        {pieces
          .filter((piece) => slowest.includes(piece))
          .map((piece) => (
            <li key={`${piece.question}${piece.start}${piece.shard}`}>
              <span>
                {formatSpan(millisOf(piece.start), millisOf(piece.end), isUtc.value).slice(5)}{" "}
                <span class="muted">
                  {PATHS[piece.path] ?? piece.path} {piece.shard?.replaceAll("_", " ")}
                </span>
              </span>
              <span class={styles.phases}>
                {PHASES.map((phase) => (
                  <span
                    key={phase.name}
                    data-tone={phase.tone}
                    title={`${phase.name}: ${formatDuration(milliseconds(piece, [phase]))}`}
                    style={{ width: `${(100 * milliseconds(piece, [phase])) / longest}%` }}
                  />
                ))}
              </span>
              <span class="number">{piece.nanoseconds && formatDuration(milliseconds(piece))}</span>
            </li>
          ))}
      </ul>
    </section>
  );
}
