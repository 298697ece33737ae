# Tests for divvy test. The at sign stands for the prefix of the labels of discovery.kubernetes.
tests:
  - name: only the kubelets of members are scraped
    component: discovery.relabel.nodes
    input: |
      {instance="a", @pod_host_ip="10.0.0.1", @pod_label_divvy_role="agent"}
      {instance="b", @pod_host_ip="10.0.0.2"}
      {instance="c", @pod_host_ip="fd00::3"}
    output: |
      {instance="b", node="b", __address__="10.0.0.2:10250", @pod_host_ip="10.0.0.2"}
      {instance="c", node="c", __address__="[fd00::3]:10250", @pod_host_ip="fd00::3"}

  - name: an agent that is not ready is absent
    component: discovery.relabel.agents
    input: |
      {__address__="a:12345", instance="a", @pod_label_divvy_role="agent", @pod_ready="false"}
    output: |
      {__address__="a.has-no-agent.invalid.:12345", instance="a", @pod_label_divvy_role="agent", @pod_ready="false", divvy_role="agent"}

  - name: a member is not scraped as an agent
    component: discovery.relabel.agents
    input: |
      {__address__="a:12345", @pod_label_divvy_role="agent"}
      {__address__="b:12345"}
    output: |
      {__address__="a:12345", @pod_label_divvy_role="agent", divvy_role="agent"}
