# Tests of docker.alloy. `divvy doc test-changes` describes the format.
tests:
  - name: the name of a container becomes a label
    component: discovery.relabel.containers
    input: |
      {__meta_docker_container_name="/cart"}
    output: |
      {__meta_docker_container_name="/cart", container="cart"}

  - name: only labelled containers are scraped
    component: discovery.relabel.scraped
    input: |
      {container="cart", __meta_docker_container_label_prometheus_io_scrape="true"}
      {container="backup"}
    output: |
      {container="cart", __meta_docker_container_label_prometheus_io_scrape="true"}
