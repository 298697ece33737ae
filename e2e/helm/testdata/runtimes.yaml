# Tests for divvy test.
tests:
  - name: the content of containerd's lines stays as it is
    component: loki.process.pods
    labels: {filename: 0.log}
    input: |
      2026-03-01T12:00:00Z stdout F {"log":"paid"}
    output: |
      2026-03-01T12:00:00Z {filename="0.log", stream="stdout"} {"log":"paid"}

  - name: Docker's lines are unwrapped once and joined
    component: loki.process.pods
    labels: {filename: 0.log}
    input: |
      {"log":"to stdout F paid\n","stream":"stderr","time":"2026-03-01T12:00:00Z"}
      {"log":"a long ","stream":"stdout","time":"2026-03-01T12:00:01Z"}
      {"log":"line\n","stream":"stdout","time":"2026-03-01T12:00:01Z"}
      {"log":"  indented\n","stream":"stdout","time":"2026-03-01T12:00:02Z"}
    output: |
      2026-03-01T12:00:00Z {filename="0.log", stream="stderr"} to stdout F paid
      2026-03-01T12:00:01Z {filename="0.log", stream="stdout"} a long line
      2026-03-01T12:00:02Z {filename="0.log", stream="stdout"}   indented
