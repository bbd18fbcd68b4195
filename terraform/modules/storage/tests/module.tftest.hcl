# terraform init && terraform test. The provider is mocked, so no account is needed.

mock_provider "aws" {
  mock_resource "aws_s3_bucket" {
    defaults = { arn = "arn:aws:s3:::larch-logs", id = "larch-logs", region = "eu-central-1" }
  }
  mock_resource "aws_kms_key" {
    defaults = { arn = "arn:aws:kms:eu-central-1:1:key/k" }
  }
  mock_resource "aws_iam_role" {
    defaults = { arn = "arn:aws:iam::1:role/larch-logs" }
  }
}

variables {
  name = "larch-logs"
}

run "pod_identity" {
  variables { cluster_name = "prod" }

  assert {
    condition     = jsondecode(aws_iam_role.this[0].assume_role_policy).Statement[0].Principal.Service == "pods.eks.amazonaws.com"
    error_message = "Pods must be able to assume the role."
  }
  assert {
    condition = toset(flatten(jsondecode(output.policy_json).Statement[*].Action)) == toset([
      "s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload",
      "s3:ListBucketVersions", "s3:GetObjectVersion", "kms:GenerateDataKey", "kms:Decrypt",
    ])
    error_message = "The policy must allow what Larch calls and nothing else."
  }
  assert {
    condition     = yamldecode(output.helm_values).storage.s3.bucket == "larch-logs"
    error_message = "The chart must get the bucket."
  }
  assert {
    condition     = alltrue([for rule in aws_s3_bucket_lifecycle_configuration.this.rule : alltrue([for e in rule.expiration : e.days == null || e.days == 0])])
    error_message = "No rule may expire live objects."
  }
}

run "irsa" {
  variables {
    identity          = "irsa"
    oidc_provider_arn = "arn:aws:iam::1:oidc-provider/oidc.eks.eu-central-1.amazonaws.com/id/ABC"
    kms               = { enabled = false }
  }

  assert {
    condition     = jsondecode(aws_iam_role.this[0].assume_role_policy).Statement[0].Condition.StringEquals["oidc.eks.eu-central-1.amazonaws.com/id/ABC:sub"] == "system:serviceaccount:larch:larch"
    error_message = "Only Larch's service account may assume the role."
  }
  assert {
    condition     = yamldecode(output.helm_values).serviceAccount.annotations["eks.amazonaws.com/role-arn"] == "arn:aws:iam::1:role/larch-logs"
    error_message = "The chart must annotate the service account with the role."
  }
  assert {
    condition     = length(aws_eks_pod_identity_association.this) == 0 && length(aws_kms_key.this) == 0
    error_message = "Neither an association nor a key was asked for."
  }
}

run "own_key" {
  variables {
    identity = "none"
    kms      = { key_arn = "arn:aws:kms:eu-central-1:1:key/own" }
  }

  assert {
    condition     = length(aws_kms_key.this) == 0 && length(aws_iam_role.this) == 0
    error_message = "Neither a key nor a role was asked for."
  }
  assert {
    condition     = contains(flatten(jsondecode(output.policy_json).Statement[*].Resource), "arn:aws:kms:eu-central-1:1:key/own")
    error_message = "The policy must allow the given key."
  }
}

run "pod_identity_needs_a_cluster" {
  command         = plan
  expect_failures = [var.cluster_name]
}

run "key_that_does_not_exist_yet" {
  command = plan
  module { source = "./tests/new_key" }
}

run "misspelt_key" {
  command = plan
  variables {
    identity = "none"
    kms      = { arn = "arn:aws:kms:eu-central-1:1:key/own" }
  }
  expect_failures = [var.kms]
}
