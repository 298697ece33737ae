tests:
  - name: the parts of a long line are joined
    component: loki.process.pods
    labels: {filename: 0.log}
    input: |
      2026-01-02T03:04:05Z stdout P order
      2026-01-02T03:04:05Z stdout F s are paid
    output: |
      2026-01-02T03:04:05Z {filename="0.log", stream="stdout"} orders are paid

  - name: the labels come from the name of the file
    component: loki.relabel.pods
    labels:
      filename: /var/log/pods/shop_cart-0_0b5c1f0e-7a52-4c1d-9d0b-3f6f1c2a8e47/app/0.log
      stream: stdout
    input: |
      orders are paid
    output: |
      {container="app", instance="shop/cart-0:app", job="shop/app", namespace="shop", pod="cart-0"} orders are paid

  - name: a static pod has a hash in place of its UID
    component: loki.relabel.pods
    labels:
      filename: /var/log/pods/kube-system_etcd-cp1.example.org_5d1f0c9a7be34a6c8e2b91f4d07a63c5/etcd/12.log
      stream: stderr
    input: |
      ready
    output: |
      {container="etcd", instance="kube-system/etcd-cp1.example.org:etcd", job="kube-system/etcd", namespace="kube-system", pod="etcd-cp1.example.org"} ready
