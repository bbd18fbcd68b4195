limits_config:
  metric_aggregation_enabled: true
  pattern_persistence_enabled: false
pattern_ingester:
  volume_threshold: 0.9
operational_config:
  log_duplicate_metrics: true
  log_hash_of_labels: true
chunk_store_config:
  chunk_cache_config:
    memcached_client: {host: memcached}
common: {path_prefix: data}
