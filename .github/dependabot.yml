# .ci/workflows checks that every Go module of the repository is listed here.
version: 2
updates:
  # The dependencies of the binary. A dependency belongs to the first group that matches.
  - package-ecosystem: gomod
    directories:
      - /
    schedule:
      interval: weekly
    commit-message:
      prefix: deps
    groups:
      kubernetes:
        patterns: ["k8s.io/*", "sigs.k8s.io/*", "github.com/prometheus-operator/*"]
      opentelemetry:
        patterns: ["go.opentelemetry.io/*", "github.com/open-telemetry/*"]
      exporters:
        patterns: ["*exporter", "github.com/google/cadvisor*"]
      prometheus:
        patterns: ["github.com/prometheus/*"]
      cloud:
        patterns: ["github.com/aws/*", "github.com/Azure/*", "cloud.google.com/*", "google.golang.org/api"]
      go:
        patterns: ["golang.org/x/*", "google.golang.org/*"]
      other:
        patterns: ["*"]
        update-types: [minor, patch]

  # The modules for packaging, checks, tests and benchmarks.
  - package-ecosystem: gomod
    directories:
      - /bench/peers
      - /bench/peers/kubestate
      - /bench/peers/logs
      - /bench/peers/otel
      - /e2e/ckit
      - /e2e/cortex
      - /e2e/kubeserver
      - /e2e/otelcol
      - /e2e/otelcol/loki
      - /e2e/prometheus
      - /e2e/ui
      - /examples/custom
      - /.ci/tools
      - /packaging
    schedule:
      interval: monthly
    commit-message:
      prefix: deps
    groups:
      test-kubernetes:
        patterns: ["k8s.io/*", "sigs.k8s.io/*", "go.etcd.io/*"]
      test-opentelemetry:
        patterns: ["go.opentelemetry.io/*", "github.com/open-telemetry/*"]
      test-other:
        patterns: ["*"]

  - package-ecosystem: npm
    directory: /editors/vscode
    schedule:
      interval: monthly
    commit-message:
      prefix: deps

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ["*"]
