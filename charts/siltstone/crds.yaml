---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: searchclusters.siltstone.dev
spec:
  group: siltstone.dev
  names:
    categories:
    - siltstone
    kind: SearchCluster
    plural: searchclusters
    shortNames:
    - silt
    singular: searchcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
      name: Ready
      type: string
    - description: Healthy voting members / all voting members
      jsonPath: ".status.metadata.quorum"
      name: Quorum
      type: string
    - description: Ready indexers / desired indexers
      jsonPath: ".status.indexers"
      name: Indexers
      type: string
    - jsonPath: ".status.entries"
      name: Entries
      type: string
    - jsonPath: ".status.stored"
      name: Stored
      type: string
    - jsonPath: ".status.version"
      name: Version
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    - description: Current problem or change in progress
      jsonPath: ".status.message"
      name: Message
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "SearchCluster is a Siltstone cluster that ingests, stores and searches the logs of Kubernetes namespaces."
        properties:
          spec:
            description: Desired state of the SearchCluster.
            properties:
              alerts:
                description: "Alertmanager that receives the alerts of all rules. Default: rules are not evaluated."
                nullable: true
                properties:
                  alertmanagerUrls:
                    description: URL of each Alertmanager replica.
                    items:
                      maxLength: 1024
                      pattern: "^https?://([A-Za-z0-9.-]+|\\[[0-9a-fA-F:]+\\])(:[0-9]{1,5})?(/[^\\s,?#]*)?$"
                      type: string
                    maxItems: 8
                    minItems: 1
                    type: array
                  externalUrl:
                    description: "URL of the web UI, for the links in alerts. Default: the HTTP port on localhost."
                    maxLength: 1024
                    nullable: true
                    pattern: "^https?://([A-Za-z0-9.-]+|\\[[0-9a-fA-F:]+\\])(:[0-9]{1,5})?(/[^\\s,?#]*)?$"
                    type: string
                required:
                - alertmanagerUrls
                type: object
              audit:
                description: "Audit log: one JSON line per call, on the standard output of the indexers. An empty object enables it.\nDefault: disabled."
                nullable: true
                properties:
                  level:
                    description: "Calls to record in addition to denied ones: Changes (deletes, settings and sign-ins), Reads (also\nsearches, exports and tails) or All (also writes of entries). Default: Reads."
                    enum:
                    - Changes
                    - Reads
                    - All
                    - null
                    nullable: true
                    type: string
                  omitQueries:
                    description: "Leave the text of queries out. The query of a delete is never recorded. Default: false."
                    nullable: true
                    type: boolean
                type: object
              backups:
                description: "Scheduled backups, and their copy in another bucket. Default: a daily backup, of which three are\nretained. A cluster that was created by an operator without this field has no scheduled backups until\nit is set."
                nullable: true
                properties:
                  copyTo:
                    description: "Another bucket that mirrors all backups of this cluster, including those of SearchBackups, with their\nlogs. To change the bucket or prefix, remove this field first. Default: backups are not copied."
                    nullable: true
                    properties:
                      account:
                        description: Name of the Azure storage account. Immutable.
                        maxLength: 24
                        minLength: 3
                        nullable: true
                        type: string
                        x-kubernetes-validations:
                        - message: must contain only a-z and 0-9
                          rule: "self.matches('^[a-z0-9]+$')"
                      bucket:
                        description: Name of an existing bucket or Azure container. Immutable.
                        maxLength: 63
                        minLength: 3
                        type: string
                        x-kubernetes-validations:
                        - message: "must contain only a-z, 0-9, ., _ and -, and start and end with a letter or digit"
                          rule: "self.matches('^[a-z0-9][a-z0-9._-]*[a-z0-9]$')"
                      caConfigMapName:
                        description: "Name of a ConfigMap whose ca.crt key contains CA certificates to trust for the store, in addition to\nthe public ones."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      endpoint:
                        description: "URL of the server, such as `http://minio.storage:9000` or `https://[fd00::1]:9000`. Default: the\nprovider's public endpoint."
                        maxLength: 300
                        nullable: true
                        type: string
                        x-kubernetes-validations:
                        - message: "must be an HTTP or HTTPS URL, such as http://minio.storage:9000"
                          rule: "self.matches('^https?://([[][0-9A-Fa-f:.]+[]]|[A-Za-z0-9.:_/-])[A-Za-z0-9.:_/-]*$')"
                      prefix:
                        description: "Key prefix in the bucket that only this cluster uses, such as team-a/logs. Immutable. Default: the\nroot of the bucket."
                        maxLength: 200
                        minLength: 1
                        nullable: true
                        type: string
                        x-kubernetes-validations:
                        - message: "must be slash-separated segments of A-Z a-z 0-9 . _ = -, such as team-a/logs"
                          rule: "self.matches('^[A-Za-z0-9._=-]+(/[A-Za-z0-9._=-]+)*$')"
                      provider:
                        description: "Storage service: S3 (AWS or a compatible server), GCS or Azure. Immutable. Default: S3."
                        enum:
                        - S3
                        - GCS
                        - Azure
                        - null
                        nullable: true
                        type: string
                      region:
                        description: "Region of an S3 bucket, such as eu-central-1."
                        maxLength: 50
                        minLength: 1
                        nullable: true
                        type: string
                        x-kubernetes-validations:
                        - message: "must be a region name, such as eu-central-1"
                          rule: "self.matches('^[a-z0-9-]+$')"
                      secretName:
                        description: "Name of a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (S3),\nGOOGLE_SERVICE_ACCOUNT_KEY (GCS) or AZURE_STORAGE_ACCOUNT_KEY (Azure). Default: the workload identity\nof the pods' ServiceAccounts."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      serviceAccountAnnotations:
                        additionalProperties:
                          type: string
                        description: "Annotations that give the pods' ServiceAccounts an identity, such as eks.amazonaws.com/role-arn or\nazure.workload.identity/client-id. EKS Pod Identity and GKE need none. Mutually exclusive with\nsecretName."
                        maxProperties: 10
                        nullable: true
                        type: object
                    required:
                    - bucket
                    type: object
                    x-kubernetes-validations:
                    - message: secretName (keys) and serviceAccountAnnotations (workload identity) are mutually exclusive
                      rule: "!(has(self.secretName) && has(self.serviceAccountAnnotations))"
                    - message: "bucket and prefix are immutable because the logs are stored there: create a new SearchCluster to use another store"
                      rule: "self.bucket == oldSelf.bucket && has(self.prefix) == has(oldSelf.prefix) && (!has(self.prefix) || self.prefix == oldSelf.prefix)"
                    - message: "provider is immutable because the logs are stored there: create a new SearchCluster to use another store"
                      rule: "(has(self.provider) ? self.provider : 'S3') == (has(oldSelf.provider) ? oldSelf.provider : 'S3')"
                    - message: "account is immutable because the logs are stored there: create a new SearchCluster to use another store"
                      rule: "!has(self.account) || !has(oldSelf.account) || self.account == oldSelf.account"
                    - message: "account is required with provider Azure, and not allowed with other providers"
                      rule: "has(self.account) == (has(self.provider) && self.provider == 'Azure')"
                    - message: region is only allowed with provider S3
                      rule: "!has(self.region) || !has(self.provider) || self.provider == 'S3'"
                    - message: only a GCS bucket may have _ in its name
                      rule: "!self.bucket.contains('_') || (has(self.provider) && self.provider == 'GCS')"
                    - message: an Azure container may not have . in its name
                      rule: "!has(self.account) || !self.bucket.contains('.')"
                  enabled:
                    description: "Whether the operator takes scheduled backups, named Auto-TIME. With false, the existing ones stay\nuntil you remove them. Default: true."
                    nullable: true
                    type: boolean
                  keep:
                    description: "Number of scheduled backups to retain. Deleted and expired entries stay in the bucket until their last\nbackup is removed. Default: 3."
                    format: int32
                    maximum: 1000.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  schedule:
                    description: "Cron schedule in UTC (minute, hour, day, month, weekday). Default: \"0 2 * * *\", every day at 02:00."
                    maxLength: 100
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must be five cron fields, such as 0 2 * * *"
                      rule: "self.matches('^ *([0-9*,/-]+ +){4}[0-9*,/-]+ *$')"
                type: object
              collector:
                description: "OpenTelemetry Collector that the operator runs on every node, for pod logs, node logs and events. An\nempty object enables it. Default: none."
                nullable: true
                properties:
                  excludeNamespaces:
                    description: "Namespaces whose pod logs are not read. Default: none."
                    items:
                      maxLength: 63
                      pattern: "^[a-z0-9*-]+$"
                      type: string
                    maxItems: 500
                    nullable: true
                    type: array
                  image:
                    description: "Container image, for example from a mirror. Default: the version of otel/opentelemetry-collector-k8s\nthat the operator was tested with, which changes when the operator is upgraded."
                    maxLength: 500
                    minLength: 1
                    nullable: true
                    type: string
                  nodeLogs:
                    description: "Log files of the node, as globs relative to /var/log. Default: syslog, messages, kubelet.log,\nkube-proxy.log and containerd.log."
                    items:
                      maxLength: 200
                      pattern: "^[A-Za-z0-9*_-]+([./][A-Za-z0-9*_-]+)*$"
                      type: string
                    maxItems: 50
                    nullable: true
                    type: array
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: "Labels that a node must have to run a collector. All taints are tolerated. Default: all Linux nodes."
                    nullable: true
                    type: object
                  priorityClassName:
                    description: "Name of the collectors' PriorityClass, which lets them start on a full node. Default: none."
                    maxLength: 253
                    nullable: true
                    type: string
                  resources:
                    description: "Compute resources of each collector. Default: requests of 50m CPU and 100Mi of memory, and a memory\nlimit of 800Mi. The queue holds a quarter of the memory limit."
                    nullable: true
                    properties:
                      limits:
                        description: Maximum resources that the container can use. Caches are sized to fit the memory limit.
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: "Resources reserved on the node. If only a memory limit is specified, the memory request equals that\nlimit."
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                type: object
              costs:
                description: Prices and team assignment for cost reports.
                nullable: true
                properties:
                  nodeHour:
                    additionalProperties:
                      pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                      type: string
                    description: "Hourly node price by pool (indexer, embedder or metadata), for pools with dedicated nodes. Charged\ninstead of the pods' resource requests."
                    maxProperties: 10
                    nullable: true
                    type: object
                  prices:
                    description: "Prices in US dollars. Changes apply from now on, not retroactively. Default: the cluster's current\nprices, initially built-in estimates."
                    nullable: true
                    properties:
                      asOf:
                        description: "Date on which the prices were taken from the source, such as \"2026-01-31\"."
                        format: date
                        type: string
                      cpuCoreHour:
                        description: "Price per hour of one requested CPU core, as a string such as \"0.032\"."
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      memoryGibHour:
                        description: Price per hour of one requested GiB of memory.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      source:
                        description: "Source of the prices, shown in reports."
                        maxLength: 300
                        minLength: 1
                        type: string
                      storageGibMonth:
                        description: Price per month of one GiB in the object store.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      thousandGets:
                        description: "Price of 1,000 GET or HEAD requests to the object store."
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      thousandPuts:
                        description: "Price of 1,000 PUT or LIST requests to the object store."
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      volumeGibMonth:
                        description: Price per month of one GiB of persistent volume.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                    required:
                    - asOf
                    - cpuCoreHour
                    - memoryGibHour
                    - source
                    - storageGibMonth
                    - thousandGets
                    - thousandPuts
                    - volumeGibMonth
                    type: object
                  teamFromNamespace:
                    description: "Read the team label from the Kubernetes Namespace, which its tenants cannot edit, instead of from the\nLogNamespace. Default: false."
                    nullable: true
                    type: boolean
                  teamLabel:
                    description: "Label on a LogNamespace that names its team. Default: team."
                    maxLength: 317
                    minLength: 1
                    nullable: true
                    type: string
                type: object
              deletionPolicy:
                description: "What happens to metadata volumes when a member is removed or the cluster is deleted: Retain keeps\nthem, and Delete deletes them. Data in the object store is kept in both cases. The Secret of the CA is\nkept or deleted with the cluster's volumes. Default: Retain."
                enum:
                - Retain
                - Delete
                - null
                nullable: true
                type: string
              embedders:
                description: "Embedders: optional dedicated pods that compute vectors for semantic search, instead of the indexers."
                nullable: true
                properties:
                  podTemplate:
                    description: "Additions to the pods of embedders, on top of spec.podTemplate."
                    nullable: true
                    properties:
                      affinity:
                        description: "Affinity rules, as in a Pod spec. They replace pods.affinity and the default spreading."
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations. AppArmor annotations and keys under siltstone.dev/ are ignored.
                        maxProperties: 50
                        type: object
                      args:
                        description: "Additional command-line flags of the siltstone container. Metadata members accept different flags than\nthe other pools."
                        items:
                          type: string
                        maxItems: 50
                        type: array
                      env:
                        description: "Environment variables of the siltstone container. They replace the operator's variables of the same\nname."
                        items:
                          description: An environment variable.
                          properties:
                            name:
                              description: Name of the variable.
                              type: string
                            value:
                              description: Its value.
                              nullable: true
                              type: string
                            valueFrom:
                              description: "Source of its value, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 50
                        type: array
                      labels:
                        additionalProperties:
                          type: string
                        description: "Additional labels. The operator's own labels cannot be changed."
                        maxProperties: 50
                        type: object
                      nodeSelector:
                        additionalProperties:
                          type: string
                        description: Node labels that are required in addition to pods.nodeSelector.
                        maxProperties: 20
                        type: object
                      priorityClassName:
                        description: "Name of a PriorityClass. Default: pods.priorityClassName."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: "Name of a RuntimeClass, such as nvidia."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      securityContext:
                        description: User and group IDs of all containers.
                        nullable: true
                        properties:
                          assignedIds:
                            description: "Omit the IDs that are not set here, so that the platform assigns them. Default: true on OpenShift,\notherwise false."
                            nullable: true
                            type: boolean
                          fsGroup:
                            description: "Group that owns the volumes. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsGroup:
                            description: "Group ID. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsUser:
                            description: "User ID, which cannot be root. Default: 1000."
                            format: int32
                            minimum: 1.0
                            nullable: true
                            type: integer
                        type: object
                      sidecars:
                        description: "Containers that start before the siltstone container and stop after it. They run unprivileged, with a\nread-only root file system."
                        items:
                          description: A sidecar container.
                          properties:
                            args:
                              description: Its arguments.
                              items:
                                type: string
                              type: array
                            command:
                              description: "Its command. Default: the image's entry point."
                              items:
                                type: string
                              type: array
                            env:
                              description: Its environment variables.
                              items:
                                description: An environment variable.
                                properties:
                                  name:
                                    description: Name of the variable.
                                    type: string
                                  value:
                                    description: Its value.
                                    nullable: true
                                    type: string
                                  valueFrom:
                                    description: "Source of its value, as in a Pod spec."
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                required:
                                - name
                                type: object
                              type: array
                            image:
                              description: Its image.
                              type: string
                            name:
                              description: Name of the container.
                              type: string
                            resources:
                              description: Its compute resources.
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            volumeMounts:
                              description: Its volume mounts.
                              items:
                                description: A volume mount.
                                properties:
                                  mountPath:
                                    description: Path in the container.
                                    type: string
                                  name:
                                    description: Name of the volume.
                                    type: string
                                  readOnly:
                                    description: "Whether the mount is read-only. Default: false."
                                    nullable: true
                                    type: boolean
                                  subPath:
                                    description: "Path in the volume. Default: its root."
                                    nullable: true
                                    type: string
                                required:
                                - mountPath
                                - name
                                type: object
                              type: array
                          required:
                          - image
                          - name
                          type: object
                        maxItems: 5
                        type: array
                      tolerations:
                        description: Tolerations in addition to pods.tolerations.
                        items:
                          description: "A toleration, as in a Pod spec."
                          properties:
                            effect:
                              description: "Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                              nullable: true
                              type: string
                            key:
                              description: Key of the taint to tolerate.
                              nullable: true
                              type: string
                            operator:
                              description: "How the value is matched: Exists or Equal."
                              nullable: true
                              type: string
                            tolerationSeconds:
                              description: "Seconds for which a pod stays on a node after a `NoExecute` taint is added."
                              format: int64
                              nullable: true
                              type: integer
                            value:
                              description: "Value of the taint to tolerate, if the operator is Equal."
                              nullable: true
                              type: string
                          type: object
                        maxItems: 20
                        type: array
                      topologySpreadConstraints:
                        description: "Constraints as in a Pod spec. One without a labelSelector counts the pods of its pool. Default: nodes\nand zones are spread where possible."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 5
                        type: array
                      volumeMounts:
                        description: Additional mounts of the siltstone container.
                        items:
                          description: A volume mount.
                          properties:
                            mountPath:
                              description: Path in the container.
                              type: string
                            name:
                              description: Name of the volume.
                              type: string
                            readOnly:
                              description: "Whether the mount is read-only. Default: false."
                              nullable: true
                              type: boolean
                            subPath:
                              description: "Path in the volume. Default: its root."
                              nullable: true
                              type: string
                          required:
                          - mountPath
                          - name
                          type: object
                        maxItems: 20
                        type: array
                      volumes:
                        description: Additional volumes.
                        items:
                          description: A volume with exactly one source.
                          properties:
                            configMap:
                              description: "A ConfigMap, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            csi:
                              description: "An inline CSI volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            emptyDir:
                              description: "A temporary directory, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            name:
                              description: "Name of the volume. It must differ from the operator's volumes, such as data, tls and tmp."
                              type: string
                            persistentVolumeClaim:
                              description: "An existing PersistentVolumeClaim, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            projected:
                              description: "A projected volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            secret:
                              description: "A Secret, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 20
                        type: array
                    type: object
                  replicas:
                    description: "Number of embedders, from 0 to 100. With 0, the indexers compute the vectors. Default: 0."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: must be between 0 and 100
                      rule: "self >= 0 && self <= 100"
                  resources:
                    description: "Compute resources of each embedder. Default: requests of 200m CPU and 512Mi of memory, and a memory\nlimit of 2Gi."
                    nullable: true
                    properties:
                      limits:
                        description: Maximum resources that the container can use. Caches are sized to fit the memory limit.
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: "Resources reserved on the node. If only a memory limit is specified, the memory request equals that\nlimit."
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                type: object
              gpuPool:
                description: "GPU workers that run expensive vector searches during peak hours, within a budget. Default: no GPU\npool."
                nullable: true
                properties:
                  backend:
                    description: "Compute backend: cuda, or cpu to try the pool on nodes that advertise a GPU without having one.\nDefault: cuda."
                    maxLength: 4
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be cuda or cpu
                      rule: "self in ['cuda', 'cpu']"
                  dailyCap:
                    description: "Maximum spending per calendar day, as a string in the same currency as pricePerHour."
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: "must be a positive amount in quotes, such as '4.10'"
                      rule: "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')"
                  hardQueryMillis:
                    description: "CPU time in milliseconds from which a vector search is hard, and runs on the pool if that is cheaper.\nWith 0, every search that the pool can run does. Default: 1."
                    format: int32
                    maximum: 3600000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  maxReplicas:
                    description: "Number of workers during peak hours, as far as the caps allow. Each worker requests one\nnvidia.com/gpu. Default: 1."
                    format: int32
                    maximum: 16.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  monthlyCap:
                    description: "Maximum spending per calendar month, as a string in the same currency as pricePerHour."
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: "must be a positive amount in quotes, such as '4.10'"
                      rule: "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')"
                  podTemplate:
                    description: "Additions to the pods of workers, on top of spec.podTemplate."
                    nullable: true
                    properties:
                      affinity:
                        description: "Affinity rules, as in a Pod spec. They replace pods.affinity and the default spreading."
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations. AppArmor annotations and keys under siltstone.dev/ are ignored.
                        maxProperties: 50
                        type: object
                      args:
                        description: "Additional command-line flags of the siltstone container. Metadata members accept different flags than\nthe other pools."
                        items:
                          type: string
                        maxItems: 50
                        type: array
                      env:
                        description: "Environment variables of the siltstone container. They replace the operator's variables of the same\nname."
                        items:
                          description: An environment variable.
                          properties:
                            name:
                              description: Name of the variable.
                              type: string
                            value:
                              description: Its value.
                              nullable: true
                              type: string
                            valueFrom:
                              description: "Source of its value, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 50
                        type: array
                      labels:
                        additionalProperties:
                          type: string
                        description: "Additional labels. The operator's own labels cannot be changed."
                        maxProperties: 50
                        type: object
                      nodeSelector:
                        additionalProperties:
                          type: string
                        description: Node labels that are required in addition to pods.nodeSelector.
                        maxProperties: 20
                        type: object
                      priorityClassName:
                        description: "Name of a PriorityClass. Default: pods.priorityClassName."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: "Name of a RuntimeClass, such as nvidia."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      securityContext:
                        description: User and group IDs of all containers.
                        nullable: true
                        properties:
                          assignedIds:
                            description: "Omit the IDs that are not set here, so that the platform assigns them. Default: true on OpenShift,\notherwise false."
                            nullable: true
                            type: boolean
                          fsGroup:
                            description: "Group that owns the volumes. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsGroup:
                            description: "Group ID. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsUser:
                            description: "User ID, which cannot be root. Default: 1000."
                            format: int32
                            minimum: 1.0
                            nullable: true
                            type: integer
                        type: object
                      sidecars:
                        description: "Containers that start before the siltstone container and stop after it. They run unprivileged, with a\nread-only root file system."
                        items:
                          description: A sidecar container.
                          properties:
                            args:
                              description: Its arguments.
                              items:
                                type: string
                              type: array
                            command:
                              description: "Its command. Default: the image's entry point."
                              items:
                                type: string
                              type: array
                            env:
                              description: Its environment variables.
                              items:
                                description: An environment variable.
                                properties:
                                  name:
                                    description: Name of the variable.
                                    type: string
                                  value:
                                    description: Its value.
                                    nullable: true
                                    type: string
                                  valueFrom:
                                    description: "Source of its value, as in a Pod spec."
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                required:
                                - name
                                type: object
                              type: array
                            image:
                              description: Its image.
                              type: string
                            name:
                              description: Name of the container.
                              type: string
                            resources:
                              description: Its compute resources.
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            volumeMounts:
                              description: Its volume mounts.
                              items:
                                description: A volume mount.
                                properties:
                                  mountPath:
                                    description: Path in the container.
                                    type: string
                                  name:
                                    description: Name of the volume.
                                    type: string
                                  readOnly:
                                    description: "Whether the mount is read-only. Default: false."
                                    nullable: true
                                    type: boolean
                                  subPath:
                                    description: "Path in the volume. Default: its root."
                                    nullable: true
                                    type: string
                                required:
                                - mountPath
                                - name
                                type: object
                              type: array
                          required:
                          - image
                          - name
                          type: object
                        maxItems: 5
                        type: array
                      tolerations:
                        description: Tolerations in addition to pods.tolerations.
                        items:
                          description: "A toleration, as in a Pod spec."
                          properties:
                            effect:
                              description: "Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                              nullable: true
                              type: string
                            key:
                              description: Key of the taint to tolerate.
                              nullable: true
                              type: string
                            operator:
                              description: "How the value is matched: Exists or Equal."
                              nullable: true
                              type: string
                            tolerationSeconds:
                              description: "Seconds for which a pod stays on a node after a `NoExecute` taint is added."
                              format: int64
                              nullable: true
                              type: integer
                            value:
                              description: "Value of the taint to tolerate, if the operator is Equal."
                              nullable: true
                              type: string
                          type: object
                        maxItems: 20
                        type: array
                      topologySpreadConstraints:
                        description: "Constraints as in a Pod spec. One without a labelSelector counts the pods of its pool. Default: nodes\nand zones are spread where possible."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 5
                        type: array
                      volumeMounts:
                        description: Additional mounts of the siltstone container.
                        items:
                          description: A volume mount.
                          properties:
                            mountPath:
                              description: Path in the container.
                              type: string
                            name:
                              description: Name of the volume.
                              type: string
                            readOnly:
                              description: "Whether the mount is read-only. Default: false."
                              nullable: true
                              type: boolean
                            subPath:
                              description: "Path in the volume. Default: its root."
                              nullable: true
                              type: string
                          required:
                          - mountPath
                          - name
                          type: object
                        maxItems: 20
                        type: array
                      volumes:
                        description: Additional volumes.
                        items:
                          description: A volume with exactly one source.
                          properties:
                            configMap:
                              description: "A ConfigMap, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            csi:
                              description: "An inline CSI volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            emptyDir:
                              description: "A temporary directory, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            name:
                              description: "Name of the volume. It must differ from the operator's volumes, such as data, tls and tmp."
                              type: string
                            persistentVolumeClaim:
                              description: "An existing PersistentVolumeClaim, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            projected:
                              description: "A projected volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            secret:
                              description: "A Secret, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 20
                        type: array
                    type: object
                  pods:
                    description: "Scheduling and image pull settings for workers. If set, replaces spec.pods, except that\nimagePullSecrets are inherited. Default: spec.pods."
                    nullable: true
                    properties:
                      affinity:
                        description: "Affinity rules, as in a Pod spec. Default: pods of the same component are spread over nodes and zones\nwhere possible."
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      imagePullSecrets:
                        description: Names of the Secrets used to pull the image.
                        items:
                          type: string
                        maxItems: 10
                        nullable: true
                        type: array
                      nodeSelector:
                        additionalProperties:
                          type: string
                        description: Labels that a node must have to run the pods.
                        maxProperties: 20
                        nullable: true
                        type: object
                      priorityClassName:
                        description: "Name of the pods' PriorityClass."
                        maxLength: 253
                        nullable: true
                        type: string
                      tolerations:
                        description: "Tolerations of the pods, as in a Pod spec."
                        items:
                          description: "A toleration, as in a Pod spec."
                          properties:
                            effect:
                              description: "Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                              nullable: true
                              type: string
                            key:
                              description: Key of the taint to tolerate.
                              nullable: true
                              type: string
                            operator:
                              description: "How the value is matched: Exists or Equal."
                              nullable: true
                              type: string
                            tolerationSeconds:
                              description: "Seconds for which a pod stays on a node after a `NoExecute` taint is added."
                              format: int64
                              nullable: true
                              type: integer
                            value:
                              description: "Value of the taint to tolerate, if the operator is Equal."
                              nullable: true
                              type: string
                          type: object
                        maxItems: 20
                        nullable: true
                        type: array
                    type: object
                  pricePerHour:
                    description: "Total hourly price of one worker, as a string such as \"4.10\"."
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: "must be a positive amount in quotes, such as '4.10'"
                      rule: "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')"
                  resources:
                    description: "Compute resources of each worker. Default: requests of 1 CPU and 4Gi of memory, and a memory limit of\n14Gi."
                    nullable: true
                    properties:
                      limits:
                        description: Maximum resources that the container can use. Caches are sized to fit the memory limit.
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: "Resources reserved on the node. If only a memory limit is specified, the memory request equals that\nlimit."
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  schedule:
                    description: "Peak hours during which workers run, such as \"Mon-Fri 09:00-18:00\" or \"Sat,Sun 22:00-02:00\". Hours\nwithout days apply to every day."
                    items:
                      maxLength: 40
                      type: string
                    maxItems: 14
                    minItems: 1
                    type: array
                    x-kubernetes-validations:
                    - message: "each entry must be days and hours, such as Mon-Fri 09:00-18:00"
                      rule: "self.all(peak, peak.matches('^((Mon|Tue|Wed|Thu|Fri|Sat|Sun)[-, ])*[0-2]?[0-9]:[0-5][0-9]-[0-2]?[0-9]:[0-5][0-9]$'))"
                  timeZone:
                    description: "IANA time zone for peak hours and for the boundaries of days and months, such as Europe/Berlin."
                    maxLength: 64
                    minLength: 1
                    type: string
                  warmupMinutes:
                    description: "Minutes before a peak at which workers start and load indexes. This time counts against the caps.\nDefault: 10."
                    format: int32
                    maximum: 120.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                required:
                - dailyCap
                - monthlyCap
                - pricePerHour
                - schedule
                - timeZone
                type: object
              hibernated:
                description: "Stop all pods and keep the data. Logs cannot be ingested or searched, and backups fail. Default:\nfalse."
                nullable: true
                type: boolean
              image:
                description: "Full container image reference, such as registry.example/siltstone:0.2.0. Mutually exclusive with\nversion."
                maxLength: 500
                minLength: 1
                nullable: true
                type: string
              indexers:
                description: "Indexers: the stateless pods that ingest logs and serve searches."
                nullable: true
                properties:
                  cacheSize:
                    description: "Size of each indexer's object store cache on its node's disk, such as 20Gi. 0 disables the cache.\nDefault: 4Gi."
                    maxLength: 8
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must be a whole number followed by Mi, Gi or Ti, such as 20Gi, or 0"
                      rule: "self.matches('^(0|[1-9][0-9]*(Mi|Gi|Ti))$')"
                  defaultNamespace:
                    description: "Namespace for OTLP, Loki and Elasticsearch records that have no valid one, such as node logs. Default:\nkube.nodes with spec.collector; otherwise they are rejected."
                    maxLength: 63
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be the name of a namespace
                      rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')"
                  logqlLines:
                    description: "Maximum number of lines in the result of a LogQL query. Default: 5000."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: must be at least 1
                      rule: "self >= 1"
                  logqlSeries:
                    description: "Maximum number of series in the result of a LogQL query. Default: 500."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: must be at least 1
                      rule: "self >= 1"
                  mergeTenants:
                    description: "Let several X-Scope-OrgID tenants write to one namespace, whose readers then see the entries of all.\nDefault: false; a namespace accepts only its first tenant."
                    nullable: true
                    type: boolean
                  podTemplate:
                    description: "Additions to the pods of indexers, on top of spec.podTemplate."
                    nullable: true
                    properties:
                      affinity:
                        description: "Affinity rules, as in a Pod spec. They replace pods.affinity and the default spreading."
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations. AppArmor annotations and keys under siltstone.dev/ are ignored.
                        maxProperties: 50
                        type: object
                      args:
                        description: "Additional command-line flags of the siltstone container. Metadata members accept different flags than\nthe other pools."
                        items:
                          type: string
                        maxItems: 50
                        type: array
                      env:
                        description: "Environment variables of the siltstone container. They replace the operator's variables of the same\nname."
                        items:
                          description: An environment variable.
                          properties:
                            name:
                              description: Name of the variable.
                              type: string
                            value:
                              description: Its value.
                              nullable: true
                              type: string
                            valueFrom:
                              description: "Source of its value, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 50
                        type: array
                      labels:
                        additionalProperties:
                          type: string
                        description: "Additional labels. The operator's own labels cannot be changed."
                        maxProperties: 50
                        type: object
                      nodeSelector:
                        additionalProperties:
                          type: string
                        description: Node labels that are required in addition to pods.nodeSelector.
                        maxProperties: 20
                        type: object
                      priorityClassName:
                        description: "Name of a PriorityClass. Default: pods.priorityClassName."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: "Name of a RuntimeClass, such as nvidia."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      securityContext:
                        description: User and group IDs of all containers.
                        nullable: true
                        properties:
                          assignedIds:
                            description: "Omit the IDs that are not set here, so that the platform assigns them. Default: true on OpenShift,\notherwise false."
                            nullable: true
                            type: boolean
                          fsGroup:
                            description: "Group that owns the volumes. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsGroup:
                            description: "Group ID. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsUser:
                            description: "User ID, which cannot be root. Default: 1000."
                            format: int32
                            minimum: 1.0
                            nullable: true
                            type: integer
                        type: object
                      sidecars:
                        description: "Containers that start before the siltstone container and stop after it. They run unprivileged, with a\nread-only root file system."
                        items:
                          description: A sidecar container.
                          properties:
                            args:
                              description: Its arguments.
                              items:
                                type: string
                              type: array
                            command:
                              description: "Its command. Default: the image's entry point."
                              items:
                                type: string
                              type: array
                            env:
                              description: Its environment variables.
                              items:
                                description: An environment variable.
                                properties:
                                  name:
                                    description: Name of the variable.
                                    type: string
                                  value:
                                    description: Its value.
                                    nullable: true
                                    type: string
                                  valueFrom:
                                    description: "Source of its value, as in a Pod spec."
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                required:
                                - name
                                type: object
                              type: array
                            image:
                              description: Its image.
                              type: string
                            name:
                              description: Name of the container.
                              type: string
                            resources:
                              description: Its compute resources.
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            volumeMounts:
                              description: Its volume mounts.
                              items:
                                description: A volume mount.
                                properties:
                                  mountPath:
                                    description: Path in the container.
                                    type: string
                                  name:
                                    description: Name of the volume.
                                    type: string
                                  readOnly:
                                    description: "Whether the mount is read-only. Default: false."
                                    nullable: true
                                    type: boolean
                                  subPath:
                                    description: "Path in the volume. Default: its root."
                                    nullable: true
                                    type: string
                                required:
                                - mountPath
                                - name
                                type: object
                              type: array
                          required:
                          - image
                          - name
                          type: object
                        maxItems: 5
                        type: array
                      tolerations:
                        description: Tolerations in addition to pods.tolerations.
                        items:
                          description: "A toleration, as in a Pod spec."
                          properties:
                            effect:
                              description: "Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                              nullable: true
                              type: string
                            key:
                              description: Key of the taint to tolerate.
                              nullable: true
                              type: string
                            operator:
                              description: "How the value is matched: Exists or Equal."
                              nullable: true
                              type: string
                            tolerationSeconds:
                              description: "Seconds for which a pod stays on a node after a `NoExecute` taint is added."
                              format: int64
                              nullable: true
                              type: integer
                            value:
                              description: "Value of the taint to tolerate, if the operator is Equal."
                              nullable: true
                              type: string
                          type: object
                        maxItems: 20
                        type: array
                      topologySpreadConstraints:
                        description: "Constraints as in a Pod spec. One without a labelSelector counts the pods of its pool. Default: nodes\nand zones are spread where possible."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 5
                        type: array
                      volumeMounts:
                        description: Additional mounts of the siltstone container.
                        items:
                          description: A volume mount.
                          properties:
                            mountPath:
                              description: Path in the container.
                              type: string
                            name:
                              description: Name of the volume.
                              type: string
                            readOnly:
                              description: "Whether the mount is read-only. Default: false."
                              nullable: true
                              type: boolean
                            subPath:
                              description: "Path in the volume. Default: its root."
                              nullable: true
                              type: string
                          required:
                          - mountPath
                          - name
                          type: object
                        maxItems: 20
                        type: array
                      volumes:
                        description: Additional volumes.
                        items:
                          description: A volume with exactly one source.
                          properties:
                            configMap:
                              description: "A ConfigMap, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            csi:
                              description: "An inline CSI volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            emptyDir:
                              description: "A temporary directory, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            name:
                              description: "Name of the volume. It must differ from the operator's volumes, such as data, tls and tmp."
                              type: string
                            persistentVolumeClaim:
                              description: "An existing PersistentVolumeClaim, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            projected:
                              description: "A projected volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            secret:
                              description: "A Secret, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 20
                        type: array
                    type: object
                  purgeDeadline:
                    description: "Time within which the bytes of deleted entries are purged from the object store and the caches, such\nas 72h. Default and minimum: 25h."
                    maxLength: 5
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must be at least 25h, in whole hours"
                      rule: "self.matches('^(2[5-9]|[3-9][0-9]|[1-9][0-9][0-9]+)h$')"
                  replicas:
                    description: "Number of indexers, from 1 to 100. Each ingests logs and can serve any search. With 2 or more,\nsearches continue if one is lost. Default: 1."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: must be between 1 and 100
                      rule: "self >= 1 && self <= 100"
                  resources:
                    description: "Compute resources of each indexer. Default: requests of 200m CPU and 512Mi of memory, and a memory\nlimit of 2Gi."
                    nullable: true
                    properties:
                      limits:
                        description: Maximum resources that the container can use. Caches are sized to fit the memory limit.
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: "Resources reserved on the node. If only a memory limit is specified, the memory request equals that\nlimit."
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  tenantNamespaces:
                    description: "Store the records of a request with X-Scope-OrgID in the namespace TENANT/NAMESPACE, for example to\nkeep clusters apart. Default: false."
                    nullable: true
                    type: boolean
                type: object
              ingress:
                description: "Ingress for the web UI and the HTTP APIs. Default: none."
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Ingress. Most controllers need one to connect to the backend with HTTPS.
                    maxProperties: 50
                    type: object
                  className:
                    description: "Name of the IngressClass. Default: the default IngressClass."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  host:
                    description: DNS name of the Ingress. It is also added to the certificate that the operator issues.
                    maxLength: 253
                    pattern: "^(\\*\\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                    type: string
                  tlsSecretName:
                    description: "Name of the Secret with the certificate for the host. Default: the ingress controller's default\ncertificate."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                required:
                - host
                type: object
              metadata:
                description: "Metadata group: the Raft group that tracks which logs exist and where they are stored."
                nullable: true
                properties:
                  podTemplate:
                    description: "Additions to the pods of members, restores and backup copies, on top of spec.podTemplate."
                    nullable: true
                    properties:
                      affinity:
                        description: "Affinity rules, as in a Pod spec. They replace pods.affinity and the default spreading."
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      annotations:
                        additionalProperties:
                          type: string
                        description: Additional annotations. AppArmor annotations and keys under siltstone.dev/ are ignored.
                        maxProperties: 50
                        type: object
                      args:
                        description: "Additional command-line flags of the siltstone container. Metadata members accept different flags than\nthe other pools."
                        items:
                          type: string
                        maxItems: 50
                        type: array
                      env:
                        description: "Environment variables of the siltstone container. They replace the operator's variables of the same\nname."
                        items:
                          description: An environment variable.
                          properties:
                            name:
                              description: Name of the variable.
                              type: string
                            value:
                              description: Its value.
                              nullable: true
                              type: string
                            valueFrom:
                              description: "Source of its value, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 50
                        type: array
                      labels:
                        additionalProperties:
                          type: string
                        description: "Additional labels. The operator's own labels cannot be changed."
                        maxProperties: 50
                        type: object
                      nodeSelector:
                        additionalProperties:
                          type: string
                        description: Node labels that are required in addition to pods.nodeSelector.
                        maxProperties: 20
                        type: object
                      priorityClassName:
                        description: "Name of a PriorityClass. Default: pods.priorityClassName."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      runtimeClassName:
                        description: "Name of a RuntimeClass, such as nvidia."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      securityContext:
                        description: User and group IDs of all containers.
                        nullable: true
                        properties:
                          assignedIds:
                            description: "Omit the IDs that are not set here, so that the platform assigns them. Default: true on OpenShift,\notherwise false."
                            nullable: true
                            type: boolean
                          fsGroup:
                            description: "Group that owns the volumes. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsGroup:
                            description: "Group ID. Default: 1000."
                            format: int32
                            minimum: 0.0
                            nullable: true
                            type: integer
                          runAsUser:
                            description: "User ID, which cannot be root. Default: 1000."
                            format: int32
                            minimum: 1.0
                            nullable: true
                            type: integer
                        type: object
                      sidecars:
                        description: "Containers that start before the siltstone container and stop after it. They run unprivileged, with a\nread-only root file system."
                        items:
                          description: A sidecar container.
                          properties:
                            args:
                              description: Its arguments.
                              items:
                                type: string
                              type: array
                            command:
                              description: "Its command. Default: the image's entry point."
                              items:
                                type: string
                              type: array
                            env:
                              description: Its environment variables.
                              items:
                                description: An environment variable.
                                properties:
                                  name:
                                    description: Name of the variable.
                                    type: string
                                  value:
                                    description: Its value.
                                    nullable: true
                                    type: string
                                  valueFrom:
                                    description: "Source of its value, as in a Pod spec."
                                    nullable: true
                                    type: object
                                    x-kubernetes-preserve-unknown-fields: true
                                required:
                                - name
                                type: object
                              type: array
                            image:
                              description: Its image.
                              type: string
                            name:
                              description: Name of the container.
                              type: string
                            resources:
                              description: Its compute resources.
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            volumeMounts:
                              description: Its volume mounts.
                              items:
                                description: A volume mount.
                                properties:
                                  mountPath:
                                    description: Path in the container.
                                    type: string
                                  name:
                                    description: Name of the volume.
                                    type: string
                                  readOnly:
                                    description: "Whether the mount is read-only. Default: false."
                                    nullable: true
                                    type: boolean
                                  subPath:
                                    description: "Path in the volume. Default: its root."
                                    nullable: true
                                    type: string
                                required:
                                - mountPath
                                - name
                                type: object
                              type: array
                          required:
                          - image
                          - name
                          type: object
                        maxItems: 5
                        type: array
                      tolerations:
                        description: Tolerations in addition to pods.tolerations.
                        items:
                          description: "A toleration, as in a Pod spec."
                          properties:
                            effect:
                              description: "Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                              nullable: true
                              type: string
                            key:
                              description: Key of the taint to tolerate.
                              nullable: true
                              type: string
                            operator:
                              description: "How the value is matched: Exists or Equal."
                              nullable: true
                              type: string
                            tolerationSeconds:
                              description: "Seconds for which a pod stays on a node after a `NoExecute` taint is added."
                              format: int64
                              nullable: true
                              type: integer
                            value:
                              description: "Value of the taint to tolerate, if the operator is Equal."
                              nullable: true
                              type: string
                          type: object
                        maxItems: 20
                        type: array
                      topologySpreadConstraints:
                        description: "Constraints as in a Pod spec. One without a labelSelector counts the pods of its pool. Default: nodes\nand zones are spread where possible."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 5
                        type: array
                      volumeMounts:
                        description: Additional mounts of the siltstone container.
                        items:
                          description: A volume mount.
                          properties:
                            mountPath:
                              description: Path in the container.
                              type: string
                            name:
                              description: Name of the volume.
                              type: string
                            readOnly:
                              description: "Whether the mount is read-only. Default: false."
                              nullable: true
                              type: boolean
                            subPath:
                              description: "Path in the volume. Default: its root."
                              nullable: true
                              type: string
                          required:
                          - mountPath
                          - name
                          type: object
                        maxItems: 20
                        type: array
                      volumes:
                        description: Additional volumes.
                        items:
                          description: A volume with exactly one source.
                          properties:
                            configMap:
                              description: "A ConfigMap, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            csi:
                              description: "An inline CSI volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            emptyDir:
                              description: "A temporary directory, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            name:
                              description: "Name of the volume. It must differ from the operator's volumes, such as data, tls and tmp."
                              type: string
                            persistentVolumeClaim:
                              description: "An existing PersistentVolumeClaim, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            projected:
                              description: "A projected volume, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                            secret:
                              description: "A Secret, as in a Pod spec."
                              nullable: true
                              type: object
                              x-kubernetes-preserve-unknown-fields: true
                          required:
                          - name
                          type: object
                        maxItems: 20
                        type: array
                    type: object
                  replicas:
                    description: "Number of members: 1, 3 or 5. Three tolerate the loss of one member, and five the loss of two. With\none member, the cluster is interrupted whenever it restarts. Default: 3."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: "must be 1, 3 or 5: an even number of members adds no fault tolerance"
                      rule: "self in [1, 3, 5]"
                  resources:
                    description: "Compute resources of each member. Default: requests of 50m CPU and 128Mi of memory, and a memory limit\nof 1Gi."
                    nullable: true
                    properties:
                      limits:
                        description: Maximum resources that the container can use. Caches are sized to fit the memory limit.
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: "Resources reserved on the node. If only a memory limit is specified, the memory request equals that\nlimit."
                        nullable: true
                        properties:
                          cpu:
                            description: "CPU in cores, such as 500m or 2."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          ephemeral-storage:
                            description: "Space on the node's disk, such as 10Gi. Default: room for the disk cache; none for metadata members."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: "Memory, such as 512Mi or 2Gi."
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  storage:
                    description: "Size of each member's volume, at least 100Mi. It can be increased if the StorageClass allows\nexpansion, but not decreased. Default: 2Gi."
                    maxLength: 20
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must be a size of at least 100Mi, such as 2Gi"
                      rule: "isQuantity(self) && quantity(self).compareTo(quantity('100Mi')) >= 0"
                    - message: volumes cannot shrink
                      rule: "!isQuantity(self) || !isQuantity(oldSelf) || quantity(self).compareTo(quantity(oldSelf)) >= 0"
                  storageClassName:
                    description: "StorageClass of the volumes. A change applies only to new members. Default: the default StorageClass."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                type: object
              namespaces:
                description: "Namespaces that the cluster serves, bounds on their retention, and access to the logs of deleted ones."
                nullable: true
                properties:
                  inMetrics:
                    description: "Whether the unauthenticated metrics port shows the names of namespaces, teams and indexes. Default:\nfalse."
                    nullable: true
                    type: boolean
                  inherit:
                    description: "Namespaces that can access the logs of a deleted namespace with the same name, or * for all. Default:\nnone."
                    items:
                      maxLength: 63
                      pattern: "^([*]|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$"
                      type: string
                    maxItems: 1000
                    nullable: true
                    type: array
                  maxRetention:
                    description: "Longest retention that a namespace may choose, such as 1y. Lowering it deletes older entries after a\nday. Default: forever."
                    maxLength: 10
                    nullable: true
                    pattern: "^([1-9][0-9]*[hdwy]|forever)$"
                    type: string
                  minRetention:
                    description: "Shortest retention that a namespace may choose, such as 7d. It takes precedence over maxRetention.\nDefault: 1h."
                    maxLength: 10
                    nullable: true
                    pattern: "^([1-9][0-9]*[hdwy]|forever)$"
                    type: string
                  scope:
                    description: "All serves every namespace, and only cluster administrators may choose it. Own uses only the\nLogNamespace, LogIndexes and RBAC permissions of the SearchCluster's namespace. Default: All."
                    enum:
                    - All
                    - Own
                    - null
                    nullable: true
                    type: string
                type: object
              networkPolicy:
                description: "NetworkPolicy that restricts the internal ports to the cluster's pods and the operator. Set it to {}\nto enable it. Default: none."
                nullable: true
                properties:
                  clients:
                    description: "Sources that may connect to the gRPC and HTTP ports, as in the from field of a NetworkPolicy. An empty\nlist allows none. Default: all."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 50
                    nullable: true
                    type: array
                  monitoring:
                    description: "Sources that may connect to the metrics ports, in the same format. An empty list allows none. Default:\nall."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 50
                    nullable: true
                    type: array
                type: object
              oidc:
                description: "OpenID Connect provider whose users can sign in to the web UI and send its tokens to all APIs.\nKubernetes RBAC decides their permissions."
                nullable: true
                properties:
                  audiences:
                    description: Audiences that bearer tokens may have instead of the client ID.
                    items:
                      maxLength: 300
                      pattern: "^[^, ]+$"
                      type: string
                    maxItems: 10
                    minItems: 1
                    nullable: true
                    type: array
                  caConfigMapName:
                    description: "Name of a ConfigMap whose ca.crt key has the CA certificates of the provider. Default: the public CAs."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  clientId:
                    description: "Client ID at the provider. Register the URL of the web UI, with its final slash, as the client's\nredirect URI."
                    maxLength: 300
                    minLength: 1
                    type: string
                  clientSecretName:
                    description: "Name of a Secret whose clientSecret key has the client secret. Default: a public client, which has\nnone."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  groupsClaim:
                    description: "Claim that has the user's groups. Default: users have no groups."
                    maxLength: 300
                    minLength: 1
                    nullable: true
                    type: string
                  groupsPrefix:
                    description: "Prefix of group names. Default: none."
                    maxLength: 300
                    minLength: 1
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must not start with system:, which Kubernetes reserves"
                      rule: "!self.startsWith('system:')"
                  issuerUrl:
                    description: "Issuer URL of the provider, exactly as it appears in its tokens."
                    maxLength: 300
                    type: string
                    x-kubernetes-validations:
                    - message: must be an HTTPS URL without a query or fragment
                      rule: "self.matches('^https://[^?# ]+$')"
                  requiredClaims:
                    description: "Claims that a token must have, each as CLAIM=VALUE, such as hd=example.com."
                    items:
                      maxLength: 300
                      pattern: "^[^,=]+=[^,]*$"
                      type: string
                    maxItems: 10
                    minItems: 1
                    nullable: true
                    type: array
                  scopes:
                    description: "Scopes that the web UI requests in addition to openid. Default: email and profile."
                    items:
                      maxLength: 300
                      pattern: "^[^, ]+$"
                      type: string
                    maxItems: 20
                    minItems: 1
                    nullable: true
                    type: array
                  usernameClaim:
                    description: "Claim that has the user name. Default: sub."
                    maxLength: 300
                    minLength: 1
                    nullable: true
                    type: string
                  usernamePrefix:
                    description: "Prefix of user names, or - for none. Default: none if the claim is email, otherwise the issuer URL\nand #."
                    maxLength: 300
                    minLength: 1
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must not start with system:, which Kubernetes reserves"
                      rule: "!self.startsWith('system:')"
                required:
                - clientId
                - issuerUrl
                type: object
                x-kubernetes-validations:
                - message: groupsPrefix requires groupsClaim
                  rule: "!has(self.groupsPrefix) || has(self.groupsClaim)"
              paused:
                description: "Stop changing pods, Services and volumes. The status, certificates, retention, limits and backups are\nstill managed. Default: false."
                nullable: true
                type: boolean
              podTemplate:
                description: "Labels, environment variables, volumes, sidecars and other additions to all pods. The podTemplate of a\npool is applied on top."
                nullable: true
                properties:
                  affinity:
                    description: "Affinity rules, as in a Pod spec. They replace pods.affinity and the default spreading."
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  annotations:
                    additionalProperties:
                      type: string
                    description: Additional annotations. AppArmor annotations and keys under siltstone.dev/ are ignored.
                    maxProperties: 50
                    type: object
                  args:
                    description: "Additional command-line flags of the siltstone container. Metadata members accept different flags than\nthe other pools."
                    items:
                      type: string
                    maxItems: 50
                    type: array
                  env:
                    description: "Environment variables of the siltstone container. They replace the operator's variables of the same\nname."
                    items:
                      description: An environment variable.
                      properties:
                        name:
                          description: Name of the variable.
                          type: string
                        value:
                          description: Its value.
                          nullable: true
                          type: string
                        valueFrom:
                          description: "Source of its value, as in a Pod spec."
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - name
                      type: object
                    maxItems: 50
                    type: array
                  labels:
                    additionalProperties:
                      type: string
                    description: "Additional labels. The operator's own labels cannot be changed."
                    maxProperties: 50
                    type: object
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Node labels that are required in addition to pods.nodeSelector.
                    maxProperties: 20
                    type: object
                  priorityClassName:
                    description: "Name of a PriorityClass. Default: pods.priorityClassName."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  runtimeClassName:
                    description: "Name of a RuntimeClass, such as nvidia."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  securityContext:
                    description: User and group IDs of all containers.
                    nullable: true
                    properties:
                      assignedIds:
                        description: "Omit the IDs that are not set here, so that the platform assigns them. Default: true on OpenShift,\notherwise false."
                        nullable: true
                        type: boolean
                      fsGroup:
                        description: "Group that owns the volumes. Default: 1000."
                        format: int32
                        minimum: 0.0
                        nullable: true
                        type: integer
                      runAsGroup:
                        description: "Group ID. Default: 1000."
                        format: int32
                        minimum: 0.0
                        nullable: true
                        type: integer
                      runAsUser:
                        description: "User ID, which cannot be root. Default: 1000."
                        format: int32
                        minimum: 1.0
                        nullable: true
                        type: integer
                    type: object
                  sidecars:
                    description: "Containers that start before the siltstone container and stop after it. They run unprivileged, with a\nread-only root file system."
                    items:
                      description: A sidecar container.
                      properties:
                        args:
                          description: Its arguments.
                          items:
                            type: string
                          type: array
                        command:
                          description: "Its command. Default: the image's entry point."
                          items:
                            type: string
                          type: array
                        env:
                          description: Its environment variables.
                          items:
                            description: An environment variable.
                            properties:
                              name:
                                description: Name of the variable.
                                type: string
                              value:
                                description: Its value.
                                nullable: true
                                type: string
                              valueFrom:
                                description: "Source of its value, as in a Pod spec."
                                nullable: true
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - name
                            type: object
                          type: array
                        image:
                          description: Its image.
                          type: string
                        name:
                          description: Name of the container.
                          type: string
                        resources:
                          description: Its compute resources.
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        volumeMounts:
                          description: Its volume mounts.
                          items:
                            description: A volume mount.
                            properties:
                              mountPath:
                                description: Path in the container.
                                type: string
                              name:
                                description: Name of the volume.
                                type: string
                              readOnly:
                                description: "Whether the mount is read-only. Default: false."
                                nullable: true
                                type: boolean
                              subPath:
                                description: "Path in the volume. Default: its root."
                                nullable: true
                                type: string
                            required:
                            - mountPath
                            - name
                            type: object
                          type: array
                      required:
                      - image
                      - name
                      type: object
                    maxItems: 5
                    type: array
                  tolerations:
                    description: Tolerations in addition to pods.tolerations.
                    items:
                      description: "A toleration, as in a Pod spec."
                      properties:
                        effect:
                          description: "Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                          nullable: true
                          type: string
                        key:
                          description: Key of the taint to tolerate.
                          nullable: true
                          type: string
                        operator:
                          description: "How the value is matched: Exists or Equal."
                          nullable: true
                          type: string
                        tolerationSeconds:
                          description: "Seconds for which a pod stays on a node after a `NoExecute` taint is added."
                          format: int64
                          nullable: true
                          type: integer
                        value:
                          description: "Value of the taint to tolerate, if the operator is Equal."
                          nullable: true
                          type: string
                      type: object
                    maxItems: 20
                    type: array
                  topologySpreadConstraints:
                    description: "Constraints as in a Pod spec. One without a labelSelector counts the pods of its pool. Default: nodes\nand zones are spread where possible."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 5
                    type: array
                  volumeMounts:
                    description: Additional mounts of the siltstone container.
                    items:
                      description: A volume mount.
                      properties:
                        mountPath:
                          description: Path in the container.
                          type: string
                        name:
                          description: Name of the volume.
                          type: string
                        readOnly:
                          description: "Whether the mount is read-only. Default: false."
                          nullable: true
                          type: boolean
                        subPath:
                          description: "Path in the volume. Default: its root."
                          nullable: true
                          type: string
                      required:
                      - mountPath
                      - name
                      type: object
                    maxItems: 20
                    type: array
                  volumes:
                    description: Additional volumes.
                    items:
                      description: A volume with exactly one source.
                      properties:
                        configMap:
                          description: "A ConfigMap, as in a Pod spec."
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        csi:
                          description: "An inline CSI volume, as in a Pod spec."
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        emptyDir:
                          description: "A temporary directory, as in a Pod spec."
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        name:
                          description: "Name of the volume. It must differ from the operator's volumes, such as data, tls and tmp."
                          type: string
                        persistentVolumeClaim:
                          description: "An existing PersistentVolumeClaim, as in a Pod spec."
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        projected:
                          description: "A projected volume, as in a Pod spec."
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        secret:
                          description: "A Secret, as in a Pod spec."
                          nullable: true
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - name
                      type: object
                    maxItems: 20
                    type: array
                type: object
              pods:
                description: Scheduling and image pull settings for all pods of the cluster.
                nullable: true
                properties:
                  affinity:
                    description: "Affinity rules, as in a Pod spec. Default: pods of the same component are spread over nodes and zones\nwhere possible."
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  imagePullSecrets:
                    description: Names of the Secrets used to pull the image.
                    items:
                      type: string
                    maxItems: 10
                    nullable: true
                    type: array
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Labels that a node must have to run the pods.
                    maxProperties: 20
                    nullable: true
                    type: object
                  priorityClassName:
                    description: "Name of the pods' PriorityClass."
                    maxLength: 253
                    nullable: true
                    type: string
                  tolerations:
                    description: "Tolerations of the pods, as in a Pod spec."
                    items:
                      description: "A toleration, as in a Pod spec."
                      properties:
                        effect:
                          description: "Effect of the taint to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                          nullable: true
                          type: string
                        key:
                          description: Key of the taint to tolerate.
                          nullable: true
                          type: string
                        operator:
                          description: "How the value is matched: Exists or Equal."
                          nullable: true
                          type: string
                        tolerationSeconds:
                          description: "Seconds for which a pod stays on a node after a `NoExecute` taint is added."
                          format: int64
                          nullable: true
                          type: integer
                        value:
                          description: "Value of the taint to tolerate, if the operator is Equal."
                          nullable: true
                          type: string
                      type: object
                    maxItems: 20
                    nullable: true
                    type: array
                type: object
              restoreFrom:
                description: "State to restore the metadata from. Takes effect only if the cluster has no metadata yet, has lost all\nof it, or does not own its store."
                nullable: true
                properties:
                  backup:
                    description: "Name of a backup in the object store, as shown in status.backups of the SearchCluster or of a\nSearchBackup."
                    maxLength: 128
                    minLength: 1
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must contain only A-Z a-z 0-9 . _ -
                      rule: "self.matches('^[A-Za-z0-9._-]+$')"
                  newest:
                    description: "Restore the latest state in the object store instead of a backup. It lacks at most the last 5 seconds\nof writes."
                    nullable: true
                    type: boolean
                  owner:
                    description: "Incarnation of the metadata group that currently owns the store and will be permanently superseded, as\nshown in status.metadata.incarnation of its SearchCluster. Required if the operator does not know it;\nthe status then reports the owner and when it last wrote."
                    maxLength: 16
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be up to 16 lowercase hexadecimal digits
                      rule: "self.matches('^[0-9a-f]+$')"
                  undoDeletes:
                    description: "Restore the backup even if entries that were deleted after it come back. Default: false."
                    nullable: true
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: "set either backup or newest: true"
                  rule: "has(self.backup) != (has(self.newest) && self.newest)"
              retention:
                description: "How long log entries are retained, such as 36h, 30d, 2w, 1y or forever. A LogNamespace overrides this\nfor its namespace. Adding or shortening it requires permission to delete, and deletes older entries\nafter a day. Default: forever."
                maxLength: 10
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "must be a whole number followed by h, d, w or y, such as 30d, or forever"
                  rule: "self.matches('^([1-9][0-9]*[hdwy]|forever)$')"
              service:
                description: Settings of the Service that clients connect to.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: "Annotations of the Service, for example to configure a cloud load balancer."
                    maxProperties: 50
                    type: object
                  hostnames:
                    description: "Additional DNS names for the certificate that the operator issues, such as the load balancer's name."
                    items:
                      maxLength: 253
                      pattern: "^(\\*\\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
                      type: string
                    maxItems: 20
                    type: array
                  ipFamilyPolicy:
                    description: "SingleStack, PreferDualStack or RequireDualStack. Default: SingleStack, with the Kubernetes cluster's\nprimary IP family."
                    nullable: true
                    pattern: "^(SingleStack|PreferDualStack|RequireDualStack)$"
                    type: string
                  loadBalancerClass:
                    description: Load balancer implementation to use. Requires the type LoadBalancer.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  loadBalancerSourceRanges:
                    description: "Networks that may connect to the load balancer, in CIDR notation. Default: all."
                    items:
                      type: string
                    maxItems: 100
                    type: array
                  type:
                    description: "Type of the Service: ClusterIP, NodePort or LoadBalancer. Default: ClusterIP."
                    nullable: true
                    pattern: "^(ClusterIP|NodePort|LoadBalancer)$"
                    type: string
                type: object
              store:
                description: "Object store in which all logs are stored: a bucket on S3, Google Cloud Storage or Azure Blob Storage."
                properties:
                  account:
                    description: Name of the Azure storage account. Immutable.
                    maxLength: 24
                    minLength: 3
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must contain only a-z and 0-9
                      rule: "self.matches('^[a-z0-9]+$')"
                  bucket:
                    description: Name of an existing bucket or Azure container. Immutable.
                    maxLength: 63
                    minLength: 3
                    type: string
                    x-kubernetes-validations:
                    - message: "must contain only a-z, 0-9, ., _ and -, and start and end with a letter or digit"
                      rule: "self.matches('^[a-z0-9][a-z0-9._-]*[a-z0-9]$')"
                  caConfigMapName:
                    description: "Name of a ConfigMap whose ca.crt key contains CA certificates to trust for the store, in addition to\nthe public ones."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  endpoint:
                    description: "URL of the server, such as `http://minio.storage:9000` or `https://[fd00::1]:9000`. Default: the\nprovider's public endpoint."
                    maxLength: 300
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must be an HTTP or HTTPS URL, such as http://minio.storage:9000"
                      rule: "self.matches('^https?://([[][0-9A-Fa-f:.]+[]]|[A-Za-z0-9.:_/-])[A-Za-z0-9.:_/-]*$')"
                  prefix:
                    description: "Key prefix in the bucket that only this cluster uses, such as team-a/logs. Immutable. Default: the\nroot of the bucket."
                    maxLength: 200
                    minLength: 1
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must be slash-separated segments of A-Z a-z 0-9 . _ = -, such as team-a/logs"
                      rule: "self.matches('^[A-Za-z0-9._=-]+(/[A-Za-z0-9._=-]+)*$')"
                  provider:
                    description: "Storage service: S3 (AWS or a compatible server), GCS or Azure. Immutable. Default: S3."
                    enum:
                    - S3
                    - GCS
                    - Azure
                    - null
                    nullable: true
                    type: string
                  region:
                    description: "Region of an S3 bucket, such as eu-central-1."
                    maxLength: 50
                    minLength: 1
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "must be a region name, such as eu-central-1"
                      rule: "self.matches('^[a-z0-9-]+$')"
                  secretName:
                    description: "Name of a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (S3),\nGOOGLE_SERVICE_ACCOUNT_KEY (GCS) or AZURE_STORAGE_ACCOUNT_KEY (Azure). Default: the workload identity\nof the pods' ServiceAccounts."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  serviceAccountAnnotations:
                    additionalProperties:
                      type: string
                    description: "Annotations that give the pods' ServiceAccounts an identity, such as eks.amazonaws.com/role-arn or\nazure.workload.identity/client-id. EKS Pod Identity and GKE need none. Mutually exclusive with\nsecretName."
                    maxProperties: 10
                    nullable: true
                    type: object
                required:
                - bucket
                type: object
                x-kubernetes-validations:
                - message: secretName (keys) and serviceAccountAnnotations (workload identity) are mutually exclusive
                  rule: "!(has(self.secretName) && has(self.serviceAccountAnnotations))"
                - message: "bucket and prefix are immutable because the logs are stored there: create a new SearchCluster to use another store"
                  rule: "self.bucket == oldSelf.bucket && has(self.prefix) == has(oldSelf.prefix) && (!has(self.prefix) || self.prefix == oldSelf.prefix)"
                - message: "provider is immutable because the logs are stored there: create a new SearchCluster to use another store"
                  rule: "(has(self.provider) ? self.provider : 'S3') == (has(oldSelf.provider) ? oldSelf.provider : 'S3')"
                - message: "account is immutable because the logs are stored there: create a new SearchCluster to use another store"
                  rule: "!has(self.account) || !has(oldSelf.account) || self.account == oldSelf.account"
                - message: "account is required with provider Azure, and not allowed with other providers"
                  rule: "has(self.account) == (has(self.provider) && self.provider == 'Azure')"
                - message: region is only allowed with provider S3
                  rule: "!has(self.region) || !has(self.provider) || self.provider == 'S3'"
                - message: only a GCS bucket may have _ in its name
                  rule: "!self.bucket.contains('_') || (has(self.provider) && self.provider == 'GCS')"
                - message: an Azure container may not have . in its name
                  rule: "!has(self.account) || !self.bucket.contains('.')"
              tokensSecretName:
                description: "Name of a Secret whose tokens.json key defines static access tokens. They are accepted in addition to\nKubernetes tokens and RBAC."
                maxLength: 253
                minLength: 1
                nullable: true
                type: string
              version:
                description: "Siltstone version, as a tag in the operator's image repository, such as 0.2.0. Mutually exclusive with\nimage. If both are unset, the cluster stays on the operator's default image from when it was created;\nupgrading the operator does not upgrade it."
                maxLength: 128
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "must be an image tag, such as 0.2.0"
                  rule: "self.matches('^[A-Za-z0-9_][A-Za-z0-9._-]*$')"
              writeLimits:
                description: "Write limits and storage quotas. A LogNamespace can add stricter ones, but cannot lift these. Default:\nunlimited."
                nullable: true
                properties:
                  defaultIndex:
                    description: "Limit for the default index, which subscribes to all entries of the cluster."
                    nullable: true
                    properties:
                      bytesPerSecond:
                        description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                        maxLength: 20
                        nullable: true
                        pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                        type: string
                      entriesPerSecond:
                        description: "Entries per second. Default: unlimited."
                        format: int64
                        minimum: 1.0
                        nullable: true
                        type: integer
                      policy:
                        description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                        enum:
                        - Retry
                        - Reject
                        - Drop
                        - null
                        nullable: true
                        type: string
                    type: object
                  defaults:
                    description: Limits that apply to each namespace separately.
                    nullable: true
                    properties:
                      namespace:
                        description: "Limit for a namespace, over all indexers."
                        nullable: true
                        properties:
                          bytesPerSecond:
                            description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                            maxLength: 20
                            nullable: true
                            pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            type: string
                          entriesPerSecond:
                            description: "Entries per second. Default: unlimited."
                            format: int64
                            minimum: 1.0
                            nullable: true
                            type: integer
                          policy:
                            description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                            enum:
                            - Retry
                            - Reject
                            - Drop
                            - null
                            nullable: true
                            type: string
                        type: object
                      shard:
                        description: Limit for the part of a namespace that one indexer writes.
                        nullable: true
                        properties:
                          bytesPerSecond:
                            description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                            maxLength: 20
                            nullable: true
                            pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            type: string
                          entriesPerSecond:
                            description: "Entries per second. Default: unlimited."
                            format: int64
                            minimum: 1.0
                            nullable: true
                            type: integer
                          policy:
                            description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                            enum:
                            - Retry
                            - Reject
                            - Drop
                            - null
                            nullable: true
                            type: string
                        type: object
                      storageQuota:
                        description: "Size in the object store at which writes to a namespace are rejected, such as 500Gi."
                        maxLength: 20
                        nullable: true
                        pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                        type: string
                    type: object
                  node:
                    description: Limit for the entries that each indexer receives.
                    nullable: true
                    properties:
                      bytesPerSecond:
                        description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                        maxLength: 20
                        nullable: true
                        pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                        type: string
                      entriesPerSecond:
                        description: "Entries per second. Default: unlimited."
                        format: int64
                        minimum: 1.0
                        nullable: true
                        type: integer
                      policy:
                        description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                        enum:
                        - Retry
                        - Reject
                        - Drop
                        - null
                        nullable: true
                        type: string
                    type: object
                  overrides:
                    description: Limits for individual namespaces. Each replaces the default of the same kind.
                    items:
                      description: The write limits that replace the defaults for one namespace.
                      properties:
                        name:
                          description: Name of the namespace.
                          maxLength: 200
                          pattern: "^([a-z0-9]([a-z0-9._-]*[a-z0-9])?/)?[a-z0-9]([a-z0-9._-]*[a-z0-9])?$"
                          type: string
                        namespace:
                          description: "Limit for a namespace, over all indexers."
                          nullable: true
                          properties:
                            bytesPerSecond:
                              description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                              maxLength: 20
                              nullable: true
                              pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                              type: string
                            entriesPerSecond:
                              description: "Entries per second. Default: unlimited."
                              format: int64
                              minimum: 1.0
                              nullable: true
                              type: integer
                            policy:
                              description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                              enum:
                              - Retry
                              - Reject
                              - Drop
                              - null
                              nullable: true
                              type: string
                          type: object
                        shard:
                          description: Limit for the part of a namespace that one indexer writes.
                          nullable: true
                          properties:
                            bytesPerSecond:
                              description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                              maxLength: 20
                              nullable: true
                              pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                              type: string
                            entriesPerSecond:
                              description: "Entries per second. Default: unlimited."
                              format: int64
                              minimum: 1.0
                              nullable: true
                              type: integer
                            policy:
                              description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                              enum:
                              - Retry
                              - Reject
                              - Drop
                              - null
                              nullable: true
                              type: string
                          type: object
                        storageQuota:
                          description: "Size in the object store at which writes to a namespace are rejected, such as 500Gi."
                          maxLength: 20
                          nullable: true
                          pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 1000
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
            required:
            - store
            type: object
            x-kubernetes-validations:
            - message: "image and version are mutually exclusive: the image determines the version"
              rule: "!(has(self.image) && has(self.version))"
            - message: "a collector reads the logs of all namespaces, so it requires namespaces.scope All"
              rule: "!(has(self.collector) && has(self.namespaces) && has(self.namespaces.scope) && self.namespaces.scope == 'Own')"
          status:
            description: Observed state of the SearchCluster.
            nullable: true
            properties:
              backups:
                description: State of the scheduled backups and of the copy.
                nullable: true
                properties:
                  copied:
                    description: Name of the newest backup that was copied to spec.backups.copyTo.
                    nullable: true
                    type: string
                  copyDigest:
                    description: Digest of the backups and settings of the last completed copy.
                    nullable: true
                    type: string
                  names:
                    description: "Names of the completed scheduled backups, newest first."
                    items:
                      type: string
                    type: array
                  schedule:
                    default: ""
                    description: Cron schedule in effect. Empty if scheduled backups are disabled.
                    type: string
                type: object
              collectors:
                description: Ready and desired number of collectors. Absent if there are none.
                nullable: true
                type: string
              conditions:
                default: []
                description: "Ready is True when logs can be ingested and searched. Progressing is True while a change is in\nprogress and, with reason Done, after it has completed; it is False when a change has failed, is\nblocked, or has stalled for more than 10 minutes."
                items:
                  description: "One aspect of an object's current state. Usable with kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                    message:
                      description: "Human-readable explanation, including what to do about a problem."
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Machine-readable reason for the status, in CamelCase."
                      type: string
                    status:
                      description: "Status of the condition: True, False or Unknown."
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              embedders:
                description: Ready and desired number of embedders. Absent if there are none in the spec.
                nullable: true
                type: string
              entries:
                description: Approximate number of searchable log entries. May be several minutes out of date.
                nullable: true
                type: string
              gpuPool:
                description: "Current state of the GPU pool, and until when it lasts."
                nullable: true
                type: string
              image:
                description: "Image used for all pods. It changes only when the spec does, not when the operator is upgraded."
                nullable: true
                type: string
              imageIsAsked:
                description: "Whether the image came from spec.image. If so, removing spec.image makes the operator select an image\nagain."
                type: boolean
              imageOfVersion:
                description: Value of spec.version when the image was selected.
                nullable: true
                type: string
              indexerReplicas:
                description: "Current number of indexers, for the scale subresource."
                format: int32
                nullable: true
                type: integer
              indexerSelector:
                description: "Label selector of the indexer pods, for the scale subresource."
                nullable: true
                type: string
              indexers:
                description: "Ready and desired number of indexers, such as 3/3."
                nullable: true
                type: string
              message:
                default: ""
                description: Current problem or change in progress. Empty if the cluster is healthy.
                type: string
              metadata:
                description: State of the metadata group.
                nullable: true
                properties:
                  incarnation:
                    description: "ID of the group's current incarnation, which changes with every restore. Use it as\nspec.restoreFrom.owner."
                    nullable: true
                    type: string
                  members:
                    default: []
                    description: All members of the group.
                    items:
                      description: A member of the metadata group.
                      properties:
                        number:
                          description: "Member ID, which is part of the names of its pod and volume."
                          format: int64
                          type: integer
                        state:
                          description: "Either \"ready\" or a description of the problem."
                          type: string
                        votes:
                          description: Whether the member is a voter.
                          type: boolean
                      required:
                      - number
                      - state
                      - votes
                      type: object
                    maxItems: 20
                    type: array
                  quorum:
                    default: ""
                    description: "Healthy and total number of voting members, such as 3/3."
                    type: string
                type: object
              observedGeneration:
                description: The most recent metadata.generation that the operator reconciled without errors.
                format: int64
                nullable: true
                type: integer
              restoredFrom:
                description: "Backup that the cluster was last restored from, or (newest). It is not restored again while\nspec.restoreFrom names the same source."
                nullable: true
                type: string
              stored:
                description: Approximate size of the data in the object store. May be several minutes out of date.
                nullable: true
                type: string
              version:
                description: Oldest Siltstone version that any metadata member is running.
                nullable: true
                type: string
              volumesLeft:
                description: Volumes of removed metadata members. They are unused and can be deleted once you no longer need them.
                items:
                  description: An unused volume.
                  properties:
                    claim:
                      description: Name of the PersistentVolumeClaim.
                      type: string
                  required:
                  - claim
                  type: object
                maxItems: 100
                type: array
              warnings:
                description: "Problems that need attention but may not affect readiness yet. The first is also the message if no\nchange is in progress."
                items:
                  type: string
                type: array
            type: object
        required:
        - spec
        title: SearchCluster
        type: object
        x-kubernetes-validations:
        - message: "the name must have at most 40 characters (a-z, 0-9 and -), start with a letter and not end with -"
          rule: "size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
        - message: "the name must not end in -metadata, -indexer or -embedder, which are reserved for a cluster's components"
          rule: "!self.metadata.name.matches('-(metadata|indexer|embedder)$')"
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: ".status.indexerSelector"
        specReplicasPath: ".spec.indexers.replicas"
        statusReplicasPath: ".status.indexerReplicas"
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: lognamespaces.siltstone.dev
spec:
  group: siltstone.dev
  names:
    categories:
    - siltstone
    kind: LogNamespace
    plural: lognamespaces
    singular: lognamespace
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.retention"
      name: Retention
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Applied\")].status"
      name: Applied
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Applied\")].message"
      name: Message
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "LogNamespace configures log retention, write limits and ingest rules for one Kubernetes namespace. It must be named default. Permission to create lognamespaces/entries in a namespace allows writing its logs."
        properties:
          spec:
            description: Log settings of this namespace.
            properties:
              ingestRules:
                description: "Rules that drop, sample or mask entries before they are stored. While one is invalid, the previous\nrules stay in effect. Removing the field keeps the masks; an empty list removes them. Default: none."
                items:
                  description: An ingest rule.
                  properties:
                    action:
                      description: "Drop discards the matches of the query, Sample keeps a share of them, and Mask replaces values in\nthem."
                      enum:
                      - Drop
                      - Sample
                      - Mask
                      type: string
                    keepPercent:
                      description: "Share that Sample keeps. Entries with the same trace id or request id are all kept, or none."
                      format: double
                      maximum: 100.0
                      minimum: 0.0001
                      nullable: true
                      type: number
                    name:
                      description: "Name of the rule, which labels its counters."
                      maxLength: 63
                      pattern: "^[A-Za-z0-9._-]+$"
                      type: string
                    query:
                      description: "A filter, such as `severity<info deployment:cart`. Default, only for Mask: all entries."
                      maxLength: 4096
                      nullable: true
                      type: string
                    regex:
                      description: "Regular expression whose matches Mask replaces, or their groups if the rest is fixed text."
                      maxLength: 2048
                      nullable: true
                      type: string
                    values:
                      description: "Kinds of values that Mask replaces: Email, Card and Token."
                      items:
                        enum:
                        - Email
                        - Card
                        - Token
                        type: string
                      maxItems: 3
                      nullable: true
                      type: array
                  required:
                  - action
                  - name
                  type: object
                maxItems: 32
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              retention:
                description: "How long log entries are retained, such as 36h, 30d, 2w, 1y or forever. Adding or shortening it\nrequires permission to delete, and deletes older entries after a day. Removing it keeps the retention.\nDefault: the SearchCluster's retention."
                maxLength: 10
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "must be a whole number followed by h, d, w or y, such as 30d, or forever"
                  rule: "self.matches('^([1-9][0-9]*[hdwy]|forever)$')"
              writeLimits:
                description: "Write limits and storage quota of this namespace. They apply in addition to those of the\nSearchCluster. Default: none."
                nullable: true
                properties:
                  namespace:
                    description: "Limit for a namespace, over all indexers."
                    nullable: true
                    properties:
                      bytesPerSecond:
                        description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                        maxLength: 20
                        nullable: true
                        pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                        type: string
                      entriesPerSecond:
                        description: "Entries per second. Default: unlimited."
                        format: int64
                        minimum: 1.0
                        nullable: true
                        type: integer
                      policy:
                        description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                        enum:
                        - Retry
                        - Reject
                        - Drop
                        - null
                        nullable: true
                        type: string
                    type: object
                  shard:
                    description: Limit for the part of a namespace that one indexer writes.
                    nullable: true
                    properties:
                      bytesPerSecond:
                        description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                        maxLength: 20
                        nullable: true
                        pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                        type: string
                      entriesPerSecond:
                        description: "Entries per second. Default: unlimited."
                        format: int64
                        minimum: 1.0
                        nullable: true
                        type: integer
                      policy:
                        description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                        enum:
                        - Retry
                        - Reject
                        - Drop
                        - null
                        nullable: true
                        type: string
                    type: object
                  storageQuota:
                    description: "Size in the object store at which writes to a namespace are rejected, such as 500Gi."
                    maxLength: 20
                    nullable: true
                    pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                    type: string
                type: object
            type: object
          status:
            description: Observed state of the LogNamespace.
            nullable: true
            properties:
              conditions:
                default: []
                description: Applied is True when all SearchClusters that serve this namespace have applied the settings.
                items:
                  description: "One aspect of an object's current state. Usable with kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                    message:
                      description: "Human-readable explanation, including what to do about a problem."
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Machine-readable reason for the status, in CamelCase."
                      type: string
                    status:
                      description: "Status of the condition: True, False or Unknown."
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
            type: object
        required:
        - spec
        title: LogNamespace
        type: object
        x-kubernetes-validations:
        - message: "the name must be default: a namespace has only one LogNamespace"
          rule: "self.metadata.name == 'default'"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: searchbackups.siltstone.dev
spec:
  group: siltstone.dev
  names:
    categories:
    - siltstone
    kind: SearchBackup
    plural: searchbackups
    singular: searchbackup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.cluster"
      name: Cluster
      type: string
    - jsonPath: ".status.phase"
      name: Phase
      type: string
    - jsonPath: ".status.newest"
      name: Newest
      type: string
    - jsonPath: ".status.takenAt"
      name: Taken
      type: date
    - jsonPath: ".status.keeps"
      name: Keeps
      type: string
    - jsonPath: ".spec.schedule"
      name: Schedule
      type: string
    - jsonPath: ".status.message"
      name: Message
      priority: 1
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "SearchBackup is a one-time or scheduled backup of a SearchCluster. It copies no logs: it protects the objects that it references in the object store from deletion."
        properties:
          spec:
            description: "The cluster to back up, and the schedule and retention of its backups."
            properties:
              cluster:
                description: "Name of the SearchCluster, which must be in the same namespace. Immutable."
                maxLength: 40
                minLength: 1
                type: string
              deletionPolicy:
                description: "What happens to the backups when this object is deleted: Delete removes them, and Retain keeps them.\nDefault: Delete."
                enum:
                - Retain
                - Delete
                - null
                nullable: true
                type: string
              keep:
                description: "Number of scheduled backups to retain. Older ones are removed. Requires schedule. Default: 7."
                format: int32
                maximum: 1000.0
                minimum: 1.0
                nullable: true
                type: integer
              schedule:
                description: "Cron schedule in UTC (minute, hour, day, month, weekday), such as \"0 2 * * *\" for every day at 02:00.\nIt can be changed later, but not added or removed. Default: one backup, taken immediately."
                maxLength: 100
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "must be five cron fields (minute hour day month weekday) using numbers and * , - /, such as 0 2 * * *"
                  rule: "self.matches('^ *([0-9*,/-]+ +){4}[0-9*,/-]+ *$')"
            required:
            - cluster
            type: object
            x-kubernetes-validations:
            - message: "cluster is immutable: create a new SearchBackup"
              rule: "self.cluster == oldSelf.cluster"
            - message: "schedule cannot be added or removed: create a new SearchBackup"
              rule: "has(self.schedule) == has(oldSelf.schedule)"
            - message: "keep requires a schedule; a one-time backup is retained for as long as its SearchBackup exists"
              rule: "!has(self.keep) || has(self.schedule)"
          status:
            description: Observed state of the SearchBackup.
            nullable: true
            properties:
              backups:
                description: "All completed backups of this object, newest first."
                items:
                  description: A completed backup.
                  properties:
                    name:
                      description: Name of the backup.
                      type: string
                    takenAt:
                      description: Time at which the backup was taken.
                      type: string
                  required:
                  - name
                  - takenAt
                  type: object
                maxItems: 1000
                type: array
              conditions:
                default: []
                description: Ready is True when at least one backup has completed and the phase is not Failed.
                items:
                  description: "One aspect of an object's current state. Usable with kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                    message:
                      description: "Human-readable explanation, including what to do about a problem."
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Machine-readable reason for the status, in CamelCase."
                      type: string
                    status:
                      description: "Status of the condition: True, False or Unknown."
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              keeps:
                description: "Total size of the objects that the newest backup protects from deletion. The running cluster usually\nstill uses most of them."
                nullable: true
                type: string
              message:
                description: Reason for the Waiting or Failed phase.
                nullable: true
                type: string
              newest:
                description: Name of the newest backup. Use it as spec.restoreFrom.backup of a SearchCluster.
                nullable: true
                type: string
              phase:
                default: ""
                description: "Current phase: Waiting, Taking, Done or Failed."
                type: string
              takenAt:
                description: Time at which the newest backup was taken.
                format: date-time
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: SearchBackup
        type: object
        x-kubernetes-validations:
        - message: the name must be at most 100 characters
          rule: "size(self.metadata.name) <= 100"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: costreports.siltstone.dev
spec:
  group: siltstone.dev
  names:
    kind: CostReport
    plural: costreports
    shortNames:
    - siltcost
    singular: costreport
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.cluster"
      name: Cluster
      type: string
    - jsonPath: ".status.phase"
      name: Phase
      type: string
    - jsonPath: ".status.since"
      name: Since
      type: string
    - jsonPath: ".status.until"
      name: Until
      type: string
    - jsonPath: ".status.total"
      name: USD
      type: string
    - jsonPath: ".status.computedAt"
      name: Computed
      type: date
    - jsonPath: ".status.conditions[0].message"
      name: Message
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "CostReport shows the cost of a SearchCluster over a period, by pool, kind of work, team and namespace."
        properties:
          spec:
            description: The cluster and period to report on.
            properties:
              cluster:
                description: "Name of the SearchCluster, which must be in the same namespace."
                maxLength: 40
                minLength: 1
                type: string
              refreshHours:
                description: "Hours between recomputations while the period is open. Default: the report is computed once now and\nonce after the period ends."
                format: int32
                maximum: 744.0
                minimum: 1.0
                nullable: true
                type: integer
              since:
                description: "Start of the period (inclusive), such as 2026-01-01T00:00:00Z. Default: the start of the UTC month in\nwhich the period ends or, if until is also unset, in which this object was created."
                format: date-time
                nullable: true
                type: string
              until:
                description: "End of the period (exclusive). Default: the end of the UTC month in which the period starts."
                format: date-time
                nullable: true
                type: string
            required:
            - cluster
            type: object
          status:
            description: "The computed costs, in US dollars. Each breakdown adds up to the total."
            nullable: true
            properties:
              computedAt:
                description: Time at which the report was last computed.
                nullable: true
                type: string
              conditions:
                description: "Ready is True when the report has been computed. Its message lists any reasons why the total may be\ntoo low."
                items:
                  description: "One aspect of an object's current state. Usable with kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                    message:
                      description: "Human-readable explanation, including what to do about a problem."
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Machine-readable reason for the status, in CamelCase."
                      type: string
                    status:
                      description: "Status of the condition: True, False or Unknown."
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              kinds:
                description: "Cost by kind of work: ingest, storage, queries, embedding, gpu, overhead or idle."
                items:
                  description: One item of a cost breakdown.
                  properties:
                    cost:
                      description: "Cost in US dollars, with six decimals."
                      type: string
                    name:
                      description: "Name of the pool, kind of work, team or namespace."
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              namespaces:
                description: "Cost by namespace. With more than 100 namespaces, the largest 99 are listed and the rest are summed as\n(others)."
                items:
                  description: One item of a cost breakdown.
                  properties:
                    cost:
                      description: "Cost in US dollars, with six decimals."
                      type: string
                    name:
                      description: "Name of the pool, kind of work, team or namespace."
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              phase:
                description: "Waiting (cannot be computed yet), Open (the period has not ended), Final (the period has ended) or\nFailed (the spec is invalid)."
                type: string
              pools:
                description: Cost by pool.
                items:
                  description: One item of a cost breakdown.
                  properties:
                    cost:
                      description: "Cost in US dollars, with six decimals."
                      type: string
                    name:
                      description: "Name of the pool, kind of work, team or namespace."
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              prices:
                description: Source and date of each price list in effect during the period.
                items:
                  type: string
                type: array
              since:
                description: "Start of the period, rounded down to a whole hour."
                type: string
              teams:
                description: "Cost by team. With more than 100 teams, the largest 99 are listed and the rest are summed as (others)."
                items:
                  description: One item of a cost breakdown.
                  properties:
                    cost:
                      description: "Cost in US dollars, with six decimals."
                      type: string
                    name:
                      description: "Name of the pool, kind of work, team or namespace."
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              total:
                description: "Total cost in US dollars, with six decimals."
                type: string
              until:
                description: "End of the period, rounded up to a whole hour."
                type: string
            required:
            - conditions
            - kinds
            - namespaces
            - phase
            - pools
            - prices
            - since
            - teams
            - total
            - until
            type: object
        required:
        - spec
        title: CostReport
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: logindexes.siltstone.dev
spec:
  group: siltstone.dev
  names:
    categories:
    - siltstone
    kind: LogIndex
    plural: logindexes
    singular: logindex
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".status.phase"
      name: Phase
      type: string
    - jsonPath: ".status.backfillPercent"
      name: Backfill
      type: integer
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Message
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "LogIndex defines a named index over the logs of its namespace, in every SearchCluster. Deleting it removes no entries."
        properties:
          spec:
            description: Definition of the index.
            properties:
              fields:
                description: "Declared fields. Default: the body, as Text."
                items:
                  description: A declared field.
                  properties:
                    analyzer:
                      description: "For Text: log splits it into words, and keyword does not. Default: log."
                      maxLength: 20
                      nullable: true
                      pattern: "^(log|keyword)$"
                      type: string
                    layout:
                      description: "For Vector: clustered, graph or usearch. Default: clustered."
                      maxLength: 20
                      nullable: true
                      pattern: "^(clustered|graph|usearch)$"
                      type: string
                    metric:
                      description: "For Vector: cosine, dot or l2. Default: cosine."
                      maxLength: 20
                      nullable: true
                      pattern: "^(cosine|dot|inner-product|l2)$"
                      type: string
                    name:
                      description: "The name body, or that of an attribute, of a field in the log line or of a vector field."
                      maxLength: 255
                      minLength: 1
                      type: string
                    stemming:
                      description: "For Text: the language by whose rules words are reduced to stems, such as english. Default: no\nstemming."
                      maxLength: 20
                      nullable: true
                      pattern: "^[a-z]+$"
                      type: string
                    stopList:
                      description: "For Text: english ignores the built-in English stop words. Default: none."
                      maxLength: 20
                      nullable: true
                      pattern: "^english$"
                      type: string
                    stopWords:
                      description: "For Text: further words to ignore."
                      items:
                        maxLength: 255
                        minLength: 1
                        type: string
                      maxItems: 1000
                      type: array
                    type:
                      description: "Text is searched by word, Tag by its whole value, Numeric by number and range, and Vector by distance."
                      enum:
                      - Text
                      - Tag
                      - Numeric
                      - Vector
                      type: string
                  required:
                  - name
                  - type
                  type: object
                maxItems: 64
                type: array
              prefixes:
                description: "Prefixes of namespace/deployment/pod/container, such as shop/checkout. Each must start with this\nnamespace and a slash. Default: the whole namespace."
                items:
                  maxLength: 1024
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
              writeLimit:
                description: "Limit on the rate of writes to the entries that this index subscribes to. Default: unlimited."
                nullable: true
                properties:
                  bytesPerSecond:
                    description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                    maxLength: 20
                    nullable: true
                    pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                    type: string
                  entriesPerSecond:
                    description: "Entries per second. Default: unlimited."
                    format: int64
                    minimum: 1.0
                    nullable: true
                    type: integer
                  policy:
                    description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                    enum:
                    - Retry
                    - Reject
                    - Drop
                    - null
                    nullable: true
                    type: string
                type: object
            type: object
          status:
            description: Observed state of the index.
            nullable: true
            properties:
              backfillPercent:
                description: Percentage of the stored entries that the backfill has examined. Absent while waiting or invalid.
                format: int64
                nullable: true
                type: integer
              conditions:
                default: []
                description: Ready is True when all SearchClusters have applied the definition and completed its backfill.
                items:
                  description: "One aspect of an object's current state. Usable with kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                    message:
                      description: "Human-readable explanation, including what to do about a problem."
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Machine-readable reason for the status, in CamelCase."
                      type: string
                    status:
                      description: "Status of the condition: True, False or Unknown."
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              phase:
                default: ""
                description: "Ready, Backfilling, Waiting (for a SearchCluster) or Invalid."
                type: string
            type: object
        required:
        - spec
        title: LogIndex
        type: object
        x-kubernetes-validations:
        - message: the name default is reserved for the built-in index
          rule: "self.metadata.name != 'default'"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: clusterlogindexes.siltstone.dev
spec:
  group: siltstone.dev
  names:
    kind: ClusterLogIndex
    plural: clusterlogindexes
    singular: clusterlogindex
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".status.phase"
      name: Phase
      type: string
    - jsonPath: ".status.backfillPercent"
      name: Backfill
      type: integer
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Message
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "ClusterLogIndex defines a named index over the logs of any namespaces, in every SearchCluster. Deleting it removes no entries."
        properties:
          spec:
            description: Definition of the index.
            properties:
              fields:
                description: "Declared fields. Default: the body, as Text."
                items:
                  description: A declared field.
                  properties:
                    analyzer:
                      description: "For Text: log splits it into words, and keyword does not. Default: log."
                      maxLength: 20
                      nullable: true
                      pattern: "^(log|keyword)$"
                      type: string
                    layout:
                      description: "For Vector: clustered, graph or usearch. Default: clustered."
                      maxLength: 20
                      nullable: true
                      pattern: "^(clustered|graph|usearch)$"
                      type: string
                    metric:
                      description: "For Vector: cosine, dot or l2. Default: cosine."
                      maxLength: 20
                      nullable: true
                      pattern: "^(cosine|dot|inner-product|l2)$"
                      type: string
                    name:
                      description: "The name body, or that of an attribute, of a field in the log line or of a vector field."
                      maxLength: 255
                      minLength: 1
                      type: string
                    stemming:
                      description: "For Text: the language by whose rules words are reduced to stems, such as english. Default: no\nstemming."
                      maxLength: 20
                      nullable: true
                      pattern: "^[a-z]+$"
                      type: string
                    stopList:
                      description: "For Text: english ignores the built-in English stop words. Default: none."
                      maxLength: 20
                      nullable: true
                      pattern: "^english$"
                      type: string
                    stopWords:
                      description: "For Text: further words to ignore."
                      items:
                        maxLength: 255
                        minLength: 1
                        type: string
                      maxItems: 1000
                      type: array
                    type:
                      description: "Text is searched by word, Tag by its whole value, Numeric by number and range, and Vector by distance."
                      enum:
                      - Text
                      - Tag
                      - Numeric
                      - Vector
                      type: string
                  required:
                  - name
                  - type
                  type: object
                maxItems: 64
                type: array
              prefixes:
                description: "Prefixes of namespace/deployment/pod/container, such as shop/checkout, team- (all namespaces that\nstart with it) or * (everything)."
                items:
                  maxLength: 1024
                  minLength: 1
                  type: string
                maxItems: 64
                minItems: 1
                type: array
              writeLimit:
                description: "Limit on the rate of writes to the entries that this index subscribes to. Default: unlimited."
                nullable: true
                properties:
                  bytesPerSecond:
                    description: "Bytes of bodies, attributes and vectors per second, such as 5Mi. Default: unlimited."
                    maxLength: 20
                    nullable: true
                    pattern: "^[1-9][0-9]*([.][0-9]+)?(k|M|G|T|Ki|Mi|Gi|Ti)?$"
                    type: string
                  entriesPerSecond:
                    description: "Entries per second. Default: unlimited."
                    format: int64
                    minimum: 1.0
                    nullable: true
                    type: integer
                  policy:
                    description: "Retry holds an excess request for up to a second before rejecting it; Reject rejects it immediately;\nDrop discards its entries. Default: Retry."
                    enum:
                    - Retry
                    - Reject
                    - Drop
                    - null
                    nullable: true
                    type: string
                type: object
            required:
            - prefixes
            type: object
          status:
            description: Observed state of the index.
            nullable: true
            properties:
              backfillPercent:
                description: Percentage of the stored entries that the backfill has examined. Absent while waiting or invalid.
                format: int64
                nullable: true
                type: integer
              conditions:
                default: []
                description: Ready is True when all SearchClusters have applied the definition and completed its backfill.
                items:
                  description: "One aspect of an object's current state. Usable with kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                    message:
                      description: "Human-readable explanation, including what to do about a problem."
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Machine-readable reason for the status, in CamelCase."
                      type: string
                    status:
                      description: "Status of the condition: True, False or Unknown."
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              phase:
                default: ""
                description: "Ready, Backfilling, Waiting (for a SearchCluster) or Invalid."
                type: string
            type: object
        required:
        - spec
        title: ClusterLogIndex
        type: object
        x-kubernetes-validations:
        - message: the name default is reserved for the built-in index
          rule: "self.metadata.name != 'default'"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: logalerts.siltstone.dev
spec:
  group: siltstone.dev
  names:
    categories:
    - siltstone
    kind: LogAlert
    plural: logalerts
    singular: logalert
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".status.phase"
      name: Phase
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Message
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: LogAlert defines an alert rule over the logs of its namespace.
        properties:
          spec:
            description: Definition of the rule.
            properties:
              baseline:
                description: "With suspects, the period that the window is compared with. Default: six windows, and at least 1h."
                maxLength: 20
                nullable: true
                type: string
              every:
                description: "Time between evaluations. Default: 1m."
                maxLength: 20
                nullable: true
                type: string
              for:
                description: "How long a row must persist before it fires. Default: 0s."
                maxLength: 20
                nullable: true
                type: string
              labels:
                additionalProperties:
                  type: string
                description: Labels for every alert.
                type: object
              query:
                description: "A query with stats, of which each row is one alert, or a filter, which fires while it has matches."
                maxLength: 4096
                nullable: true
                type: string
              samples:
                description: "Send log lines with the alerts, which Alertmanager's users can then read. Default: false."
                nullable: true
                type: boolean
              suspects:
                description: "Fire when change detection finds an incident. The query is then an optional filter. Default: false."
                nullable: true
                type: boolean
              window:
                description: "Period that each evaluation reads. Default: 5m, or the interval if that is longer."
                maxLength: 20
                nullable: true
                type: string
            type: object
          status:
            description: "Observed state of the rule, updated every minute."
            nullable: true
            properties:
              conditions:
                default: []
                description: "Ready is True when the rule is stored, and neither its evaluation nor its delivery fails."
                items:
                  description: "One aspect of an object's current state. Usable with kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                    message:
                      description: "Human-readable explanation, including what to do about a problem."
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition is based on.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Machine-readable reason for the status, in CamelCase."
                      type: string
                    status:
                      description: "Status of the condition: True, False or Unknown."
                      type: string
                    type:
                      description: Type of the condition.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              phase:
                default: ""
                description: "Inactive, Pending, Firing, Failing, Waiting (for a SearchCluster) or Invalid."
                type: string
            type: object
        required:
        - spec
        title: LogAlert
        type: object
    served: true
    storage: true
    subresources:
      status: {}
