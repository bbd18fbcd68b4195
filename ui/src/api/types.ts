// The bodies of the API's responses. Generated from crates/routes by `UPDATE_EXPECT=1 cargo test -p larch-routes`.

/** `monitor` and `admin` cover the whole cluster, and `admin` includes `monitor`. The others are for some tenants. */
export type AccessRole = "read" | "write" | "rules" | "delete" | "monitor" | "admin";

export type AlertList = { alerts: ShownAlert[] };

export type BuildInfo = { version: string; revision: string; branch: string; buildUser: string; buildDate: string; goVersion: string };

export type Caller = { access_control: boolean; multi_tenant: boolean; default_tenant: string | null; name: string; credential: string; id: string; expires: string | null; can_log_out: boolean; grants: Grant[]; daily_scanned_bytes: number | null; scanned_bytes_today?: number; groups?: string[] };

export type ClusterState = { now: string; clustered: boolean; replication_factor: number; stop_blockers: string[]; members: ProcessState[] };

export type Column = { name: string; type: ColumnType };

export type ColumnType = "text" | "integer" | "float" | "boolean" | "timestamp";

/** The work of a query. */
export type Cost = { stats: Stats; explain?: Explanation };

export type CostlyQueriesReport = { from: string; to: string; queries: CostlyQuery[]; warnings: string[] };

export type CostlyQuery = { tenant: string; query: string; key: string; runs: number; scannedBytes: number; seconds: number };

/** The result of a processed request. */
export type DeleteProof = { segments_rewritten: number; rows_removed: number; finished_ns: number; checksum: string };

export type DetectedField = { label: string; type: string; cardinality: number; parsers: string[] | null; jsonPath?: string[] };

/** An empty object if there are no fields. */
export type DetectedFields = { fields?: DetectedField[]; limit?: number };

export type DetectedLabel = { label: string; cardinality: number };

export type DetectedLabels = { detectedLabels?: DetectedLabel[] };

/** An empty object if there are no values. */
export type DetectedValues = { values?: string[]; limit?: number };

export type DrilldownLimits = { limits: Record<string, unknown>; pattern_ingester_enabled: boolean; version: string };

export type DroppedLine = { timestamp: Nanos; labels: Record<string, string> };

export type DroppedUsage = { bytes: number; lines: number };

/** The time, the line, and with `categorize-labels` the labels of the line. */
export type Entry = [Nanos, string, EntryLabels?];

export type EntryLabels = { structuredMetadata?: Record<string, string>; parsed?: Record<string, string> };

export type Explanation = { pieces: PieceReport[] };

export type FailedMerge = { time: string; place: string; error: string };

export type FinishedRound = { started: string; finished: string; tenants: number; failures: number };

export type FormattedQuery = { status: "success"; data: string } | { status: "invalid-query"; error: string };

/** Roles for some tenants. */
export type Grant = { tenants: string[]; roles: AccessRole[]; selectors: string[] };

export type GroupList = { groups: ShownGroup[] };

/** The names are those in `limits_config`. */
export type ImportLimits = { tenant: string; import_rate_mb: number; max_query_lookback: string; retention_period: string; retention_stream: unknown[]; rules?: unknown };

/** The size of a selection. */
export type IndexStats = { streams: number; chunks: number; bytes: number; entries: number };

/** Times are in RFC 3339. */
export type IssuedKey = { id: string; name: string; source: string; grants: Grant[]; creator: string | null; created: string | null; expires: string | null; daily_scanned_bytes: number | null; revoked: boolean; key: string };

export type KeyList = { keys: ListedKey[] };

export type LegacyDroppedLine = { Timestamp: string; Labels: string };

export type LegacyEntry = { ts: string; line: string };

export type LegacyNameList = { values?: string[] };

export type LegacyStream = { labels: string; entries: LegacyEntry[] };

/** The work of a query. */
export type LegacyStreams = { streams: LegacyStream[]; stats: Stats; explain?: Explanation };

export type LegacyTailFrame = { streams: LegacyStream[]; dropped_entries: LegacyDroppedLine[] | null };

export type LevelMessage = { status?: string; message: string };

/** Times are since 1970. */
export type ListedDelete = { request_id: string; start_time: Seconds; end_time: Seconds; query: string; status: string; created_at: Seconds; exact_range?: string[]; report?: DeleteProof; problem?: string };

/** Times are in RFC 3339. */
export type ListedKey = { id: string; name: string; source: string; grants: Grant[]; creator: string | null; created: string | null; expires: string | null; daily_scanned_bytes: number | null; revoked: boolean };

export type ListedRow = { stream: number; time: Nanos; line: string; metadata?: Record<string, string>; parsed?: Record<string, string>; cursor: string };

export type LoginMethods = { methods: string[] };

export type MergeState = { running: number; waiting_tenants: number; last_round: FinishedRound | null; failures: FailedMerge[] };

export type NameList = { status: "success"; data?: string[] };

/** Nanoseconds since 1970 in a string, because many readers of JSON round large numbers. */
export type Nanos = string;

/** Both lists begin with the oldest row. */
export type Neighbours = { streams: Record<string, string>[]; before: ListedRow[]; row?: ListedRow; after: ListedRow[] };

/** The response to a query. */
export type NeighboursAnswer = { status: "success"; warnings?: string[]; data: Neighbours & Cost };

export type PageOfRows = { streams: Record<string, string>[]; rows: ListedRow[]; next?: string };

/** The response to a query. */
export type PageOfRowsAnswer = { status: "success"; warnings?: string[]; data: PageOfRows & Cost };

/** Lines of one level that differ only where the pattern has `<_>`. */
export type Pattern = { pattern: string; level: string; samples: [number, number][] };

export type Patterns = { status: "success"; data: Pattern[] };

export type PieceIngesters = { asked: number; batches: number; rows: number; bytes: number };

/** The plan narrows chunks down in steps. */
export type PiecePlan = { segments: number; segments_with_chunks: number; chunks: number; skipped_by_time: number; skipped_by_streams: number; skipped_by_filters: number; planned: number; skipped_by_limit: number };

export type PieceReads = { chunks: number; pages: number; bytes: number; pages_from_cache: number; bytes_from_cache: number; decompressed_bytes: number };

/** One piece of a query. Callers whose grants have selectors get only its times. */
export type PieceReport = { question: string; query: string; start: Nanos; end: Nanos; shard: string | null; path: string; why_not_faster: string[]; ingesters?: PieceIngesters; plan?: PiecePlan; read?: PieceReads; rows?: PieceRows; nanoseconds: PieceTimes };

export type PieceRows = { looked_at: number; after_filters: number; duplicates: number };

export type PieceTimes = { queued: number; waited: number; planned: number; fetched: number; run: number };

/** Seconds since 1970, and a number, `NaN`, `+Inf` or `-Inf` as text. */
export type Point = [number, string];

export type ProcessState = { name: string; address: string; zone: string; version: string; started: string | null; memory_mb: number | null; roles: string[]; state: string; error: string | null; ring: RingShare | null; uploads: UploadState | null; merges: MergeState | null; stop: StopAdvice };

export type QueryData = { encodingFlags?: string[] } & ({ resultType: "streams"; result: Stream[] } | { resultType: "matrix"; result: Series[] } | { resultType: "vector"; result: Sample[] } | { resultType: "scalar"; result: Point });

/** The response to a query. */
export type QueryDataAnswer = { status: "success"; warnings?: string[]; data: QueryData & Cost };

export type ReadableTenants = { tenants: string[]; any: boolean; warnings: string[] };

export type RingMember = { id: string; state: string; address: string; timestamp: string; registered_timestamp: string; read_only: boolean; read_only_updated_timestamp: string; zone: string; tokens: number[]; name: string; role: string; version: string; memory_mb: number | null; share: number | null };

/** It has Loki's members, and some more. */
export type RingPage = { replication_factor?: number; stop_blockers?: string[]; shards: RingMember[]; now: string };

export type RingShare = { id: string; share: number };

/** One point of an instant query. */
export type Sample = { metric: Record<string, string>; value: Point };

/** Seconds. A whole number has no fraction, as in Go. */
export type Seconds = number;

/** Points of a range query with the same labels. */
export type Series = { metric: Record<string, string>; values: Point[] };

export type SeriesList = { status: "success"; data: Record<string, string>[] };

export type Shard = { bounds: ShardBounds; stats: IndexStats };

/** Fingerprints of streams. */
export type ShardBounds = { min: number; max: number };

export type Shards = { shards: Shard[]; statistics: Stats; chunkGroups: null };

export type ShownAlert = { labels: Record<string, string>; annotations: Record<string, string>; state: ShownState; activeAt: string; value: string };

export type ShownGroup = { name: string; file: string; rules: ShownRule[]; interval: Seconds; limit: number; lastEvaluation: string; evaluationTime: number; sourceTenants?: string[] };

/** Recording rules have no state, durations, annotations and alerts. */
export type ShownRule = { state?: ShownState; name: string; query: string; duration?: Seconds; keepFiringFor?: Seconds; labels?: Record<string, string>; annotations?: Record<string, string>; alerts?: ShownAlert[]; language?: string; health: string; lastError: string; type: string; lastEvaluation: string; evaluationTime: number };

export type ShownState = "inactive" | "pending" | "firing";

/** Loki's statistics. Callers whose grants have selectors get only times and the number of entries. */
export type Stats = { summary: StatsSummary; querier: Record<string, unknown>; ingester: Record<string, unknown>; cache: Record<string, unknown>; index: Record<string, unknown> };

export type StatsSummary = { bytesProcessedPerSecond: number; linesProcessedPerSecond: number; totalBytesProcessed: number; totalLinesProcessed: number; execTime: number; queueTime: number; subqueries: number; totalEntriesReturned: number; splits: number; shards: number; totalPostFilterLines: number; totalStructuredMetadataBytesProcessed: number };

/** Whether the process may be stopped now. */
export type StopAdvice = { allowed: boolean; reason: string };

/** Lines with the same labels. */
export type Stream = { stream: Record<string, string>; values: Entry[] };

export type Table = { columns: Column[]; rows: (string | number | boolean | null)[][] };

/** The response to a query. */
export type TableAnswer = { status: "success"; warnings?: string[]; data: Table & Cost };

export type TailFrame = { streams: Stream[]; dropped_entries?: DroppedLine[]; encodingFlags?: string[] };

/** In the last minute, without imports. */
export type TenantIngestion = { bytes_per_second: number; lines_per_second: number; limit_bytes_per_second: number };

/** Counted since each distributor started. An unreadable push is one line with the reason `invalid_push`. */
export type TenantRefusal = { reason: string; lines: number; bytes: number; last_time: string; last_error: string };

export type TenantRetention = { seconds: number | null; stream_rules: number };

export type TenantRuleGroups = { count: number; limit: number | null; alert_history: boolean };

/** A limit of null means none. Limits are shown regardless of `tenant_limits_allow_publish`. */
export type TenantState = { tenant: string; ingestion: TenantIngestion; streams: TenantStreams; rule_groups: TenantRuleGroups; retention: TenantRetention; refusals: TenantRefusal[]; warnings: string[] };

export type TenantStreams = { active: number; limit: number | null };

export type TopField = { name: string; type: string; sources: ("stream" | "metadata" | "json" | "logfmt")[]; jsonPath?: string[]; rows: number; cardinality?: number; maxError: number; baselineRows?: number; baselineMaxError?: number; values: TopValue[] };

/** The numbers of the baseline are missing if the request has none. */
export type TopFields = { incomplete: boolean; rows: number; baselineRows?: number; fields: TopField[] };

/** The response to a query. */
export type TopFieldsAnswer = { status: "success"; warnings?: string[]; data: TopFields & Cost };

export type TopValue = { value: string; rows: number; baselineRows?: number };

/** Segment files that wait for their upload. */
export type UploadState = { waiting: number; waiting_bytes: number; oldest_seconds: number; failing: boolean };

export type UsageFigures = { pushedBytes: number; pushedLines: number; droppedBytes: number; droppedLines: number; storedBytes: number; storedLines: number; scannedBytes: number; queries: number; dropped: Record<string, DroppedUsage> };

/** The chosen columns, and their figures. */
export type UsageRow = { day?: string; tenant?: string; service?: string; key?: string; label?: string; value?: string; pushedBytes: number; pushedLines: number; droppedBytes: number; droppedLines: number; storedBytes: number; storedLines: number; scannedBytes: number; queries: number; dropped: Record<string, DroppedUsage> };

export type UsageSumsReport = { from: string; to: string; total: UsageFigures; rows: UsageRow[]; warnings: string[] };
