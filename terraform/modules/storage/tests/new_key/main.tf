# A key from the same configuration. Its ARN is unknown during the first plan.
terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

resource "aws_kms_key" "mine" {}

module "storage" {
  source   = "../.."
  name     = "larch-logs"
  identity = "none"
  kms      = { key_arn = aws_kms_key.mine.arn }
}
