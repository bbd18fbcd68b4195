variable "name" {
  description = "Name of the bucket, the role and the key's alias; the bucket's name is global."
  type        = string
}

variable "namespace" {
  description = "Kubernetes namespace that Larch runs in."
  type        = string
  default     = "larch"
}

variable "service_account" {
  description = "Kubernetes service account that Larch runs as."
  type        = string
  default     = "larch"
}

variable "identity" {
  description = "How pods get credentials: pod_identity, irsa or none."
  type        = string
  default     = "pod_identity"

  validation {
    condition     = contains(["pod_identity", "irsa", "none"], var.identity)
    error_message = "identity must be pod_identity, irsa or none."
  }
}

variable "cluster_name" {
  description = "Name of the EKS cluster; needed for pod_identity."
  type        = string
  default     = null

  validation {
    condition     = var.identity != "pod_identity" || var.cluster_name != null
    error_message = "cluster_name is needed for identity = pod_identity."
  }
}

variable "oidc_provider_arn" {
  description = "ARN of the cluster's OIDC provider; needed for irsa."
  type        = string
  default     = null

  validation {
    condition     = var.identity != "irsa" || var.oidc_provider_arn != null
    error_message = "oidc_provider_arn is needed for identity = irsa."
  }
}

variable "kms" {
  description = "SSE-KMS: create a key (default), use key_arn, or enabled = false for SSE-S3."
  type        = map(string)
  default     = {}

  validation {
    condition     = alltrue([for key, value in var.kms : contains(["enabled", "key_arn"], key) && value != null])
    error_message = "kms takes only enabled and key_arn, and neither may be null."
  }
}

variable "keep_deleted_days" {
  description = "Days for which deleted objects can be restored; 0 turns versioning off."
  type        = number
  default     = 7

  validation {
    condition     = var.keep_deleted_days >= 0 && floor(var.keep_deleted_days) == var.keep_deleted_days
    error_message = "keep_deleted_days must be a whole number of days."
  }
}

variable "force_destroy" {
  description = "Lets terraform destroy delete a bucket that still has logs."
  type        = bool
  default     = false
}

variable "permissions_boundary" {
  description = "ARN of the permissions boundary of the role."
  type        = string
  default     = null
}

variable "tags" {
  description = "Tags of all resources."
  type        = map(string)
  default     = {}
}
