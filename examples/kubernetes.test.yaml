tests:
  - name: only annotated pods are scraped
    component: discovery.relabel.pods
    labels: {__meta_kubernetes_namespace: shop}
    input: |
      {__meta_kubernetes_pod_name="cart", __meta_kubernetes_pod_annotation_prometheus_io_scrape="true"}
      {__meta_kubernetes_pod_name="backup"}
    output: |
      {__meta_kubernetes_namespace="shop", __meta_kubernetes_pod_annotation_prometheus_io_scrape="true", __meta_kubernetes_pod_name="cart", namespace="shop", pod="cart"}
