//! Cache of parsed label texts. Shippers send the same texts with every push, and parsing one costs as much as
//! checking several rows.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use larch_limits::LimitsSettings;
use larch_types::TenantId;
use parking_lot::RwLock;

use crate::labels::{LabelError, StreamLabels};
use crate::pushed::PushedLabels;

/// Memory of the cache: some 12,000 streams with Kubernetes labels. Beyond it, all entries are dropped.
const MAX_BYTES: usize = 16 << 20;

/// Longer texts are not cached, so that a few of them cannot displace all others. Usual texts have 100 to 500 bytes.
const MAX_TEXT_BYTES: usize = 4 << 10;

/// Memory besides the texts: the slot in a half-empty table and the structs, and two allocations per label.
const ENTRY_OVERHEAD: usize = 320;
const LABEL_OVERHEAD: usize = 48;

/// Memory of a tenant besides its entries: its id, the smallest table, and the allocation of its limits.
const TENANT_OVERHEAD: usize = 512 + size_of::<LimitsSettings>();

/// Labels by tenant and pushed text.
#[derive(Default)]
pub(crate) struct LabelCache {
    entries: RwLock<CacheEntries>,
}

#[derive(Default)]
struct CacheEntries {
    /// Tenants often push equal texts. They share no entry, so that response times do not reveal the labels of another.
    by_tenant: HashMap<TenantId, HashMap<Box<[u8]>, CachedLabels>>,
    /// Includes entries that were replaced.
    bytes: usize,
}

struct CachedLabels {
    /// The limits that chose `service_name`. The reference keeps their address unique after a reload.
    limits: Weak<LimitsSettings>,
    labels: Arc<StreamLabels>,
}

impl LabelCache {
    /// Returns the result of [`StreamLabels::new`] without backfill and label rules. Errors are not cached.
    pub(crate) fn get_or_parse(
        &self,
        tenant: &TenantId,
        limits: &Arc<LimitsSettings>,
        text: Bytes,
    ) -> Result<Arc<StreamLabels>, LabelError> {
        let parse =
            |text| StreamLabels::new(PushedLabels::Text(text), &limits.discover_service_name, None, None);
        if text.len() > MAX_TEXT_BYTES {
            return parse(text).map(Arc::new);
        }
        if let Some(labels) = self.get(tenant, limits, &text) {
            return Ok(labels);
        }
        // A copy, because a slice would keep the whole body in memory.
        let key: Box<[u8]> = Box::from(&text[..]);
        let labels = Arc::new(parse(text)?);
        let cached = CachedLabels { limits: Arc::downgrade(limits), labels: Arc::clone(&labels) };
        self.insert(tenant, key, cached);
        Ok(labels)
    }

    fn get(&self, tenant: &TenantId, limits: &Arc<LimitsSettings>, text: &[u8]) -> Option<Arc<StreamLabels>> {
        let entries = self.entries.read();
        let cached = entries.by_tenant.get(tenant)?.get(text)?;
        let is_valid = std::ptr::eq(cached.limits.as_ptr(), Arc::as_ptr(limits));
        is_valid.then(|| Arc::clone(&cached.labels))
    }

    fn insert(&self, tenant: &TenantId, text: Box<[u8]>, cached: CachedLabels) {
        // Labels are kept as pairs and as text.
        let texts = text.len() + 2 * cached.labels.text.capacity();
        let bytes = texts + ENTRY_OVERHEAD + cached.labels.labels.len() * LABEL_OVERHEAD;
        let mut entries = self.entries.write();
        let evicted = (entries.bytes + bytes > MAX_BYTES).then(|| std::mem::take(&mut *entries));
        if !entries.by_tenant.contains_key(tenant) {
            entries.bytes += TENANT_OVERHEAD;
        }
        entries.bytes += bytes;
        entries.by_tenant.entry(tenant.clone()).or_default().insert(text, cached);
        // Freeing takes milliseconds, which other pushes must not wait for.
        drop(entries);
        drop(evicted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service_name::SERVICE_NAME;

    fn discovering(label: &str) -> Arc<LimitsSettings> {
        Arc::new(LimitsSettings {
            discover_service_name: vec![label.to_owned()],
            ..LimitsSettings::default()
        })
    }

    #[test]
    fn entries_belong_to_one_tenant_and_its_limits() {
        let cache = LabelCache::default();
        let get = |tenant: &str, limits: &Arc<LimitsSettings>| {
            let tenant: TenantId = tenant.parse().unwrap();
            cache.get_or_parse(&tenant, limits, Bytes::from_static(b"{b='2', a='1'}")).unwrap()
        };
        let limits = discovering("a");
        let first = get("one", &limits);
        assert_eq!(first.text, r#"{a="1", b="2", service_name="1"}"#);
        assert!(!Arc::ptr_eq(&first, &get("two", &limits)));
        assert!(Arc::ptr_eq(&first, &get("one", &limits)));
        drop(limits);
        assert_eq!(get("two", &discovering("b")).labels.get(SERVICE_NAME), Some("2"));
    }

    #[test]
    fn memory_is_bounded() {
        let cache = LabelCache::default();
        let limits = discovering("a");
        let tenant: TenantId = "one".parse().unwrap();
        let push = |number: usize, length: usize| {
            let text = format!("{{a=`{number}`, b=`{}`}}", "x".repeat(length));
            cache.get_or_parse(&tenant, &limits, text.into()).unwrap();
        };
        push(0, MAX_TEXT_BYTES);
        assert!(cache.entries.read().by_tenant.is_empty());
        // An entry holds its text three times.
        let length = MAX_TEXT_BYTES - 100;
        let fitting = MAX_BYTES / (3 * length);
        for number in 0..=fitting {
            push(number, length);
        }
        assert!((1..fitting).contains(&cache.entries.read().by_tenant[&tenant].len()));
    }
}
