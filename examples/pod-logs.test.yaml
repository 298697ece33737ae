tests:
  - name: containers get their labels
    component: discovery.relabel.pods
    input: |
      {__meta_kubernetes_namespace="shop", __meta_kubernetes_pod_name="cart", __meta_kubernetes_pod_container_name="app"}
    output: |
      {__meta_kubernetes_namespace="shop", __meta_kubernetes_pod_container_name="app", __meta_kubernetes_pod_name="cart", container="app", job="shop/app", namespace="shop", pod="cart"}
