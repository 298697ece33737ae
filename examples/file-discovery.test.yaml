tests:
  - name: machines in maintenance are left out
    component: discovery.relabel.machines
    labels: {__meta_filepath: targets/web.json}
    input: |
      {__address__="web-1.example.com:9100", state="ready"}
      {__address__="web-2.example.com:9100", state="maintenance"}
    output: |
      {__address__="web-1.example.com:9100", __meta_filepath="targets/web.json", group="web", instance="web-1"}
