apiVersion: v2
name: divvy
description: Collects the metrics, logs and traces of a Kubernetes cluster
type: application
# A release sets both versions. appVersion is the default tag of the image.
version: 0.0.0-dev
appVersion: 0.0.0-dev
home: https://github.com/divvy-collector/divvy
sources:
  - https://github.com/divvy-collector/divvy
keywords: [prometheus, loki, opentelemetry, monitoring]
annotations:
  artifacthub.io/license: Apache-2.0
