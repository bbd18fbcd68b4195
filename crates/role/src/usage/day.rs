//! The usage of one day. Its size is bounded: beyond a limit, names are dropped, but never amounts.

use std::collections::BTreeMap;

/// Replaces a service, key or label value for which there is no room.
pub const OTHERS: &str = "(others)";
/// Replaces a tenant for which there is no room. No tenant has this name, because it contains a space.
pub const OTHER_TENANTS: &str = "(other tenants)";

/// Five times the largest number of tenants that the benchmark runs.
const MAX_TENANTS: usize = 50_000;
/// Items of one tenant with stored lines: a thousand services with a few keys each.
const MAX_STORED_ITEMS: usize = 5_000;
/// Items of one tenant for each other figure. Names are free in a refused push or an empty query, so figures share no room.
const MAX_OTHER_ITEMS: usize = MAX_STORED_ITEMS / 2;
/// Further room for items that only name a key, so that a flood of services does not hide who sends it.
const MAX_ITEMS_FOR_KEYS: usize = 1_000;
/// Items of all tenants: about 20 MB with usual names. A tenant gets at most as many as remain free.
const MAX_ALL_ITEMS: usize = 100_000;
/// Queries of one tenant: as many as a report shows.
const MAX_QUERIES: usize = 100;
/// Queries of all tenants: at most 13 MB. A tenant gets at most as many as remain free.
const MAX_ALL_QUERIES: usize = 10_000;
/// As long as a label value in a metric.
const MAX_NAME_BYTES: usize = 256;
/// Enough to recognise a query.
const MAX_QUERY_BYTES: usize = 1024;

/// A thing that is counted. `key` names a credential. An empty name is not known.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum UsageItem {
    /// Lines that ingesters have acknowledged.
    Stored { service: String, key: String },
    /// Lines that a limit has refused, or a rule has removed.
    Dropped { service: String, key: String, reason: String },
    /// Queries, and the bytes that they have read.
    Scanned { service: String, key: String },
    /// The stored lines again, by one of the tenant's `usage_labels`.
    Labelled { label: String, value: String },
}

/// Bytes, and the number of lines or queries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Amount {
    pub bytes: u64,
    pub count: u64,
}

/// A query, and the credential that has run it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueryName {
    pub text: String,
    pub key: String,
}

/// The sum of the runs of a query.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QueryCost {
    pub bytes: u64,
    pub runs: u64,
    pub millis: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TenantUsage {
    pub items: BTreeMap<UsageItem, Amount>,
    /// The queries that have scanned most.
    pub queries: BTreeMap<QueryName, QueryCost>,
}

/// The usage of all tenants on one day.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DayUsage {
    tenants: BTreeMap<String, TenantUsage>,
    /// The number of items of each tenant, by [`UsageItem::figure`].
    sizes: BTreeMap<String, [usize; 4]>,
    /// Sums over all tenants.
    items: usize,
    queries: usize,
}

impl DayUsage {
    pub fn tenants(&self) -> &BTreeMap<String, TenantUsage> {
        &self.tenants
    }

    pub fn add(&mut self, tenant: &str, mut item: UsageItem, amount: Amount) {
        item.shorten();
        // Most calls repeat an item, and pushes wait for them.
        if let Some(known) = self.tenants.get_mut(tenant).and_then(|usage| usage.items.get_mut(&item)) {
            known.add(amount);
            return;
        }
        let tenant = self.name_of(tenant);
        let free = MAX_ALL_ITEMS.saturating_sub(self.items);
        let items = &mut self.tenants.entry(tenant.to_owned()).or_default().items;
        let size = &mut self.sizes.entry(tenant.to_owned()).or_default()[item.figure()];
        let before = items.len();
        let fits = |item: &UsageItem, limit| (*size < limit && before < free) || items.contains_key(item);
        let limit = if matches!(item, UsageItem::Stored { .. }) { MAX_STORED_ITEMS } else { MAX_OTHER_ITEMS };
        if !fits(&item, limit) {
            item.forget_service();
            if !fits(&item, limit + MAX_ITEMS_FOR_KEYS) {
                // The remaining names, reasons and labels, come from the configuration, so they are few.
                item.forget_key();
            }
        }
        items.entry(item).or_default().add(amount);
        let added = items.len() - before;
        *size += added;
        self.items += added;
    }

    /// In a full list, a new query replaces the cheapest one if it has scanned more.
    pub fn add_query(&mut self, tenant: &str, mut name: QueryName, cost: QueryCost) {
        shorten(&mut name.text, MAX_QUERY_BYTES);
        shorten(&mut name.key, MAX_NAME_BYTES);
        let tenant = self.name_of(tenant);
        let free = MAX_ALL_QUERIES.saturating_sub(self.queries);
        let queries = &mut self.tenants.entry(tenant.to_owned()).or_default().queries;
        if let Some(known) = queries.get_mut(&name) {
            known.add(cost);
        } else if queries.len() < MAX_QUERIES.min(free) {
            queries.insert(name, cost);
            self.queries += 1;
        } else if let Some((cheapest, least)) = queries.iter().min_by_key(|(_, cost)| cost.bytes)
            && least.bytes < cost.bytes
        {
            let cheapest = cheapest.clone();
            queries.remove(&cheapest);
            queries.insert(name, cost);
        }
    }

    pub fn add_tenant(&mut self, tenant: &str, usage: TenantUsage) {
        for (item, amount) in usage.items {
            self.add(tenant, item, amount);
        }
        for (name, cost) in usage.queries {
            self.add_query(tenant, name, cost);
        }
    }

    pub fn add_day(&mut self, other: Self) {
        for (tenant, usage) in other.tenants {
            self.add_tenant(&tenant, usage);
        }
    }

    /// Empties the lists of the costliest queries. Their bytes stay in the items.
    pub fn forget_queries(&mut self) {
        self.tenants.values_mut().for_each(|usage| usage.queries.clear());
        self.queries = 0;
    }

    /// The name under which a tenant counts.
    fn name_of<'a>(&self, tenant: &'a str) -> &'a str {
        let has_room = self.tenants.len() < MAX_TENANTS || self.tenants.contains_key(tenant);
        if has_room { tenant } else { OTHER_TENANTS }
    }
}

impl UsageItem {
    /// Numbers the variants.
    const fn figure(&self) -> usize {
        match self {
            Self::Stored { .. } => 0,
            Self::Dropped { .. } => 1,
            Self::Scanned { .. } => 2,
            Self::Labelled { .. } => 3,
        }
    }

    fn shorten(&mut self) {
        let (Self::Stored { service: first, key: second }
        | Self::Dropped { service: first, key: second, .. }
        | Self::Scanned { service: first, key: second }
        | Self::Labelled { label: first, value: second }) = self;
        shorten(first, MAX_NAME_BYTES);
        shorten(second, MAX_NAME_BYTES);
    }

    /// Replaces the name that clients choose: the service, or the value of a label.
    fn forget_service(&mut self) {
        let (Self::Stored { service: name, .. }
        | Self::Dropped { service: name, .. }
        | Self::Scanned { service: name, .. }
        | Self::Labelled { value: name, .. }) = self;
        *name = OTHERS.to_owned();
    }

    fn forget_key(&mut self) {
        if let Self::Stored { key, .. } | Self::Dropped { key, .. } | Self::Scanned { key, .. } = self {
            *key = OTHERS.to_owned();
        }
    }
}

impl Amount {
    pub fn add(&mut self, other: Self) {
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.count = self.count.saturating_add(other.count);
    }
}

impl QueryCost {
    pub fn add(&mut self, other: Self) {
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.runs = self.runs.saturating_add(other.runs);
        self.millis = self.millis.saturating_add(other.millis);
    }
}

/// Cuts a text that is too long, ends it with `…`, and frees the rest of its memory.
fn shorten(text: &mut String, max_bytes: usize) {
    if text.len() > max_bytes {
        let end = text.floor_char_boundary(max_bytes - '…'.len_utf8());
        *text = format!("{}…", &text[..end]);
    }
}
