apiVersion: v2
name: divvy
description: Collects the metrics, logs and traces of a Kubernetes cluster
type: application
# Both versions are that of the changelog. appVersion is the default tag of the image.
version: 0.7.0
appVersion: 0.7.0
home: https://github.com/divvy-collector/divvy
sources:
  - https://github.com/divvy-collector/divvy
keywords: [prometheus, loki, opentelemetry, monitoring]
annotations:
  artifacthub.io/license: Apache-2.0
