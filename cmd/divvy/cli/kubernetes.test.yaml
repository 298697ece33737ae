# Tests of kubernetes.alloy. `divvy doc test-changes` describes the format.
tests:
  - name: the namespace and the pod become labels
    component: discovery.relabel.pods
    input: |
      {__meta_kubernetes_namespace="shop", __meta_kubernetes_pod_name="cart-0"}
    output: |
      {__meta_kubernetes_namespace="shop", __meta_kubernetes_pod_name="cart-0", namespace="shop", pod="cart-0"}

  - name: only annotated pods are scraped
    component: discovery.relabel.scraped
    input: |
      {pod="cart-0", __meta_kubernetes_pod_annotation_prometheus_io_scrape="true"}
      {pod="backup"}
    output: |
      {pod="cart-0", __meta_kubernetes_pod_annotation_prometheus_io_scrape="true"}
