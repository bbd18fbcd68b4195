locals {
  issuer = var.oidc_provider_arn == null ? "" : replace(var.oidc_provider_arn, "/^.*oidc-provider\\//", "")

  trust = {
    pod_identity = {
      Effect    = "Allow"
      Principal = { Service = "pods.eks.amazonaws.com" }
      Action    = ["sts:AssumeRole", "sts:TagSession"]
    }
    irsa = {
      Effect    = "Allow"
      Principal = { Federated = var.oidc_provider_arn }
      Action    = "sts:AssumeRoleWithWebIdentity"
      Condition = { StringEquals = {
        "${local.issuer}:aud" = "sts.amazonaws.com"
        "${local.issuer}:sub" = "system:serviceaccount:${var.namespace}:${var.service_account}"
      } }
    }
  }

  # Larch calls nothing else, and fails without any of these.
  policy = {
    Version = "2012-10-17"
    Statement = concat([
      {
        Sid      = "List"
        Effect   = "Allow"
        Action   = ["s3:ListBucket"]
        Resource = [aws_s3_bucket.this.arn]
      },
      {
        # All roles need these. Even distributors read and write keys, the audit log and usage, below .access/ and .usage/.
        Sid      = "Objects"
        Effect   = "Allow"
        Action   = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"]
        Resource = ["${aws_s3_bucket.this.arn}/*"]
      },
      {
        # Only `larchctl repair` reads older versions.
        Sid      = "Versions"
        Effect   = "Allow"
        Action   = ["s3:ListBucketVersions", "s3:GetObjectVersion"]
        Resource = [aws_s3_bucket.this.arn, "${aws_s3_bucket.this.arn}/*"]
      },
      ], local.uses_kms ? [{
        Sid      = "Key"
        Effect   = "Allow"
        Action   = ["kms:GenerateDataKey", "kms:Decrypt"]
        Resource = [local.key_arn]
    }] : [])
  }
}

resource "aws_iam_role" "this" {
  count                = var.identity == "none" ? 0 : 1
  name                 = var.name
  permissions_boundary = var.permissions_boundary
  tags                 = var.tags
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [for kind, statement in local.trust : statement if kind == var.identity]
  })
}

resource "aws_iam_role_policy" "this" {
  count  = var.identity == "none" ? 0 : 1
  name   = "bucket"
  role   = aws_iam_role.this[0].id
  policy = jsonencode(local.policy)
}

resource "aws_eks_pod_identity_association" "this" {
  count           = var.identity == "pod_identity" ? 1 : 0
  cluster_name    = var.cluster_name
  namespace       = var.namespace
  service_account = var.service_account
  role_arn        = aws_iam_role.this[0].arn
  tags            = var.tags
}
