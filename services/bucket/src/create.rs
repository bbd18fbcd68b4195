//! `create`: makes a bucket with the encryption, versioning and lifecycle rules of the Terraform module.

use aws_sdk_s3::error::BuildError;
use aws_sdk_s3::types::{
    AbortIncompleteMultipartUpload, BucketLifecycleConfiguration, BucketVersioningStatus,
    CreateBucketConfiguration, ExpirationStatus, LifecycleExpiration, LifecycleRule, LifecycleRuleFilter,
    NoncurrentVersionExpiration, ServerSideEncryption, ServerSideEncryptionByDefault,
    ServerSideEncryptionConfiguration, ServerSideEncryptionRule, VersioningConfiguration,
};

use crate::bucket::{Bucket, RequestError, send};
use crate::report::Report;

/// Far longer than any upload takes.
const UNFINISHED_UPLOAD_DAYS: i32 = 2;

pub(crate) async fn run(bucket: &Bucket, keep_deleted_days: u16) -> Result<Report, BuildError> {
    let mut report = Report::default();
    if !create(bucket, &mut report).await {
        return Ok(report);
    }
    let request = bucket.client.put_bucket_encryption().bucket(bucket.name());
    let result = send(request.server_side_encryption_configuration(encryption(bucket)?).send()).await;
    record(&mut report, "turn on encryption", "s3:PutEncryptionConfiguration", result);

    let request = bucket.client.put_bucket_lifecycle_configuration().bucket(bucket.name());
    let result = send(request.lifecycle_configuration(lifecycle(keep_deleted_days)?).send()).await;
    // Without the rule, versioning would keep deleted logs forever.
    let wants_versions = result.is_ok() && keep_deleted_days > 0;
    record(&mut report, "add the lifecycle rule", "s3:PutLifecycleConfiguration", result);

    if wants_versions {
        let enabled = VersioningConfiguration::builder().status(BucketVersioningStatus::Enabled).build();
        let request = bucket.client.put_bucket_versioning().bucket(bucket.name());
        let result = send(request.versioning_configuration(enabled).send()).await;
        record(&mut report, "turn on versioning", "s3:PutBucketVersioning", result);
    }
    Ok(report)
}

/// Returns whether there is a new bucket.
async fn create(bucket: &Bucket, report: &mut Report) -> bool {
    let step = format!("create {} at {}", bucket.name(), bucket.access.endpoint);
    // In us-east-1, creating an existing bucket succeeds, and its settings would then be replaced.
    match send(bucket.client.list_objects_v2().bucket(bucket.name()).max_keys(1).send()).await {
        Err(error) if error.code == "NoSuchBucket" => {}
        Err(error) if error.code != "AccessDenied" => {
            error.report(report, &step, "s3:ListBucket");
            return false;
        }
        _ => {
            report.problem(
                &format!("{step}: it exists already, or these credentials lack s3:ListBucket"),
                "Nothing was changed. Run `larchctl bucket check`, or choose another name.",
            );
            return false;
        }
    }
    // S3 refuses its default region as a location.
    let region = Some(bucket.access.region.as_str()).filter(|region| *region != "us-east-1");
    let location =
        region.map(|region| CreateBucketConfiguration::builder().location_constraint(region.into()).build());
    let request =
        bucket.client.create_bucket().bucket(bucket.name()).set_create_bucket_configuration(location);
    let result = send(request.send()).await;
    match &result {
        Ok(_) => report.ok(&step),
        Err(error) => error.report(report, &step, "s3:CreateBucket"),
    }
    result.is_ok()
}

fn record<T>(report: &mut Report, step: &str, action: &str, result: Result<T, RequestError>) {
    let Err(error) = result else { return report.ok(step) };
    let finding = format!("{step}: {}", error.text);
    let cure = error.cure(action);
    if error.status == Some(501) {
        report.warn(&finding, &cure);
    } else {
        report.problem(&finding, &format!("{cure} Delete the empty bucket before the next try."));
    }
}

fn encryption(bucket: &Bucket) -> Result<ServerSideEncryptionConfiguration, BuildError> {
    let kind = bucket.encryption().unwrap_or(ServerSideEncryption::Aes256);
    // A bucket key saves a call to KMS for each object.
    let rule = ServerSideEncryptionRule::builder().bucket_key_enabled(kind == ServerSideEncryption::AwsKms);
    let default =
        ServerSideEncryptionByDefault::builder().sse_algorithm(kind).set_kms_master_key_id(bucket.kms_key());
    let rule = rule.apply_server_side_encryption_by_default(default.build()?).build();
    ServerSideEncryptionConfiguration::builder().rules(rule).build()
}

/// Removes unfinished uploads, old versions and their delete markers, but never a live object.
fn lifecycle(keep_deleted_days: u16) -> Result<BucketLifecycleConfiguration, BuildError> {
    let uploads = AbortIncompleteMultipartUpload::builder().days_after_initiation(UNFINISHED_UPLOAD_DAYS);
    let versions = NoncurrentVersionExpiration::builder().noncurrent_days(keep_deleted_days.into());
    let rule = LifecycleRule::builder()
        .id("leftovers")
        .status(ExpirationStatus::Enabled)
        .filter(LifecycleRuleFilter::builder().prefix("").build())
        .abort_incomplete_multipart_upload(uploads.build())
        .expiration(LifecycleExpiration::builder().expired_object_delete_marker(true).build())
        .set_noncurrent_version_expiration((keep_deleted_days > 0).then(|| versions.build()));
    BucketLifecycleConfiguration::builder().rules(rule.build()?).build()
}
