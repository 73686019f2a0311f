apiVersion: v2
name: holdfast
description: A replicated log broker that speaks the Kafka protocol
type: application
# A release sets both to the version of package.json, with `helm package --version --app-version`.
version: 0.0.0
appVersion: dev
# A node's id comes from the label apps.kubernetes.io/pod-index, which Kubernetes 1.28 added.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, broker]
annotations:
  licenses: Apache-2.0
