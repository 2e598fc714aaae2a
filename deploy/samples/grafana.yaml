# A Grafana Loki data source for the search cluster "logs" in namespace obs.
#
# 1. Generate a token with openssl rand -hex 32 and replace both occurrences of change-me, which is too short to be accepted.
# 2. Set tlsCACert to the cluster's CA certificate: kubectl get configmap logs-ca -n obs -o jsonpath='{.data.ca\.crt}'
# 3. Apply this file and configure the cluster to use the token:
#      kubectl patch silt logs -n obs --type merge -p '{"spec":{"tokensSecretName":"grafana-token"}}'
#
# Every user of the data source has the permissions of its token. Create one per team, and replace "*" with the team's namespaces.
apiVersion: v1
kind: Secret
metadata: {name: grafana-token, namespace: obs}
stringData:
  tokens.json: |
    [{"token": "change-me", "principal": "grafana", "read": ["*"]}]
---
# Loaded by the sidecar of the Grafana chart, which only watches Grafana's namespace unless sidecar.datasources.searchNamespace is set.
apiVersion: v1
kind: Secret
metadata: {name: grafana-siltstone, labels: {grafana_datasource: "1"}, namespace: obs}
stringData:
  siltstone.yaml: |
    apiVersion: 1
    datasources:
      - name: Siltstone
        uid: siltstone
        type: loki
        access: proxy
        url: https://logs.obs.svc:7071
        jsonData:
          httpHeaderName1: Authorization
          tlsAuthWithCACert: true
          manageAlerts: false
          maxLines: 1000
        secureJsonData:
          httpHeaderValue1: Bearer change-me
          tlsCACert: |
            -----BEGIN CERTIFICATE-----
            …
            -----END CERTIFICATE-----
