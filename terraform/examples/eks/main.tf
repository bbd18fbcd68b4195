# A bucket for Larch on an EKS cluster whose pods get credentials through EKS Pod Identity.
#
#   terraform init
#   terraform apply -var cluster_name=prod -var name=acme-larch-logs
#   terraform output -raw helm_values > storage.yaml
#
# values-prod.yaml opens an ingress, so it needs the Secret larch-access. Create it as docs/install.md says under
# "Require keys"; Terraform would keep the keys in its state. Then install:
#
#   helm install larch ../../../helm/larch -n larch -f ../../../helm/larch/values-prod.yaml -f storage.yaml

terraform {
  required_version = ">= 1.9"
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.80"
    }
  }
}

variable "cluster_name" {
  description = "Name of the EKS cluster. It needs the add-on eks-pod-identity-agent."
  type        = string
}

variable "name" {
  description = "Name of the bucket; unique in all of AWS."
  type        = string
}

variable "region" {
  type    = string
  default = "eu-central-1"
}

provider "aws" {
  region = var.region
}

module "storage" {
  source       = "../../modules/storage"
  name         = var.name
  cluster_name = var.cluster_name
}

output "helm_values" {
  value = module.storage.helm_values
}
