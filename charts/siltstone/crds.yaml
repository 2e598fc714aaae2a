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
    - description: "Members with a vote that are up, of all"
      jsonPath: ".status.metadata.quorum"
      name: Quorum
      type: string
    - description: "Indexers that are ready, of those asked for"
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
    - description: "What is wrong, or what is being done"
      jsonPath: ".status.message"
      name: Message
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A cluster that takes in, keeps and searches the logs of Kubernetes namespaces."
        properties:
          spec:
            description: What the cluster shall be.
            properties:
              costs:
                description: "Prices and teams, for cost reports."
                nullable: true
                properties:
                  nodeHour:
                    additionalProperties:
                      pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                      type: string
                    description: "By pool (indexer, embedder, metadata), where it has nodes to itself: an hour of such a node, charged in place of what its pods request."
                    maxProperties: 10
                    nullable: true
                    type: object
                  prices:
                    description: "US dollars, from now on. Left out: the prices that the cluster has, at first the built-in ones."
                    nullable: true
                    properties:
                      asOf:
                        description: "When they were read there, such as \"2026-01-31\"."
                        format: date
                        type: string
                      cpuCoreHour:
                        description: A requested core.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      memoryGibHour:
                        description: Requested memory.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      source:
                        description: Where the prices come from.
                        maxLength: 300
                        minLength: 1
                        type: string
                      storageGibMonth:
                        description: The object store.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      thousandGets:
                        description: GET and HEAD requests.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      thousandPuts:
                        description: PUT and LIST requests.
                        pattern: "^[0-9]{1,9}(\\.[0-9]{1,6})?$"
                        type: string
                      volumeGibMonth:
                        description: Persistent volumes.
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
                  teamLabel:
                    description: "The label of a LogNamespace that names its team: team, if left out."
                    maxLength: 317
                    minLength: 1
                    nullable: true
                    type: string
                type: object
              deletionPolicy:
                description: "Retain (the default): volumes stay when members are removed or the cluster is deleted. Delete: they go too. The object store is never emptied."
                enum:
                - Retain
                - Delete
                - null
                nullable: true
                type: string
              embedders:
                description: "Processes that compute vectors for search by meaning, where the indexers shall not do it."
                nullable: true
                properties:
                  replicas:
                    description: "0 (the default): the indexers compute vectors. More: so many pods of their own share that work."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: a cluster has 0 to 100 embedders
                      rule: "self >= 0 && self <= 100"
                  resources:
                    description: CPU and memory.
                    nullable: true
                    properties:
                      limits:
                        description: What it may use at most. Caches follow the limit of memory.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: What a node must have free.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                type: object
              gpuPool:
                description: "Workers that take hard vector searches at peak hours, within a budget."
                nullable: true
                properties:
                  backend:
                    description: "cuda (the default), or cpu to try the pool on nodes that only pretend to have a GPU."
                    maxLength: 4
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: write cuda or cpu
                      rule: "self in ['cuda', 'cpu']"
                  dailyCap:
                    description: The most that a day may cost.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: "write an amount above zero in quotes, such as '4.10'"
                      rule: "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')"
                  hardQueryMillis:
                    description: "A search is hard when the CPU is expected to take so long for it: 50, if left out."
                    format: int32
                    maximum: 3600000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  maxReplicas:
                    description: "So many workers run at a peak, if the caps pay for them: 1, if left out. Each asks for one nvidia.com/gpu."
                    format: int32
                    maximum: 16.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  monthlyCap:
                    description: The most that a month may cost.
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: "write an amount above zero in quotes, such as '4.10'"
                      rule: "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')"
                  pods:
                    description: "Where workers run, in place of spec.pods."
                    nullable: true
                    properties:
                      affinity:
                        description: "As in a pod. Left out: pods of one kind are spread over nodes where that is possible."
                        nullable: true
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      imagePullSecrets:
                        description: Names of Secrets with which the image is pulled.
                        items:
                          type: string
                        maxItems: 10
                        nullable: true
                        type: array
                      nodeSelector:
                        additionalProperties:
                          type: string
                        description: Labels that a node must have.
                        maxProperties: 20
                        nullable: true
                        type: object
                      priorityClassName:
                        description: As in a pod.
                        maxLength: 253
                        nullable: true
                        type: string
                      tolerations:
                        description: "Taints that don't keep pods away."
                        items:
                          description: As in a pod.
                          properties:
                            effect:
                              description: "`NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                              nullable: true
                              type: string
                            key:
                              description: "The taint's key."
                              nullable: true
                              type: string
                            operator:
                              description: Exists or Equal.
                              nullable: true
                              type: string
                            tolerationSeconds:
                              description: How long pods stay on a node that got the taint.
                              format: int64
                              nullable: true
                              type: integer
                            value:
                              description: "The taint's value."
                              nullable: true
                              type: string
                          type: object
                        maxItems: 20
                        nullable: true
                        type: array
                    type: object
                  pricePerHour:
                    description: "What one worker costs an hour, all included."
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - message: "write an amount above zero in quotes, such as '4.10'"
                      rule: "self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$') && self.matches('[1-9]')"
                  resources:
                    description: CPU and memory of each worker.
                    nullable: true
                    properties:
                      limits:
                        description: What it may use at most. Caches follow the limit of memory.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: What a node must have free.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  schedule:
                    description: "The peak hours, such as Mon-Fri 09:00-18:00."
                    items:
                      maxLength: 40
                      type: string
                    maxItems: 14
                    minItems: 1
                    type: array
                    x-kubernetes-validations:
                    - message: "write days and hours, such as Mon-Fri 09:00-18:00"
                      rule: "self.all(peak, peak.matches('^((Mon|Tue|Wed|Thu|Fri|Sat|Sun)[-, ])*[0-2]?[0-9]:[0-5][0-9]-[0-2]?[0-9]:[0-5][0-9]$'))"
                  timeZone:
                    description: "The time zone of peaks, days and months, such as Europe/Berlin."
                    maxLength: 64
                    minLength: 1
                    type: string
                  warmupMinutes:
                    description: "Workers start so long before a peak: 10, if left out. That time is paid for, too."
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
              image:
                description: "The image in full, such as registry.example/siltstone:0.2.0."
                maxLength: 500
                minLength: 1
                nullable: true
                type: string
              indexers:
                description: The processes that take logs in and answer searches.
                nullable: true
                properties:
                  cacheSize:
                    description: "How much of the object store each one caches on its node's disk: 4Gi, if left out."
                    maxLength: 8
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "write a whole number with Mi, Gi or Ti, such as 20Gi, or 0"
                      rule: "self.matches('^(0|[1-9][0-9]*(Mi|Gi|Ti))$')"
                  replicas:
                    description: "How many: 1, if left out. Each takes logs in and answers any search. With 2 or more, searches go on when one is lost."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: a cluster has 1 to 100 indexers
                      rule: "self >= 1 && self <= 100"
                  resources:
                    description: CPU and memory.
                    nullable: true
                    properties:
                      limits:
                        description: What it may use at most. Caches follow the limit of memory.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: What a node must have free.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                type: object
              metadata:
                description: "The metadata group: it knows which logs exist."
                nullable: true
                properties:
                  replicas:
                    description: "Its members: 3 (the default) go on when one is lost, 5 when two are. One alone stops the cluster while it restarts."
                    format: int32
                    nullable: true
                    type: integer
                    x-kubernetes-validations:
                    - message: "a group has 1, 3 or 5 members: an even number bears no more losses than one less"
                      rule: "self in [1, 3, 5]"
                  resources:
                    description: CPU and memory of each member.
                    nullable: true
                    properties:
                      limits:
                        description: What it may use at most. Caches follow the limit of memory.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                      requests:
                        description: What a node must have free.
                        nullable: true
                        properties:
                          cpu:
                            description: Such as 500m or 2.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                          memory:
                            description: Such as 512Mi.
                            maxLength: 20
                            nullable: true
                            pattern: "^[0-9]+(\\.[0-9]+)?(m|k|M|G|T|Ki|Mi|Gi|Ti)?$"
                            x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  storage:
                    description: "The size of each member's volume: 2Gi, if left out. It can grow."
                    maxLength: 20
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "write a size of 100Mi at least, such as 2Gi"
                      rule: "isQuantity(self) && quantity(self).compareTo(quantity('100Mi')) >= 0"
                    - message: "a volume can't shrink"
                      rule: "!isQuantity(self) || !isQuantity(oldSelf) || quantity(self).compareTo(quantity(oldSelf)) >= 0"
                  storageClassName:
                    description: "The class of the volumes: the default class, if left out. Another one holds for new members."
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                type: object
              pods:
                description: Where pods run.
                nullable: true
                properties:
                  affinity:
                    description: "As in a pod. Left out: pods of one kind are spread over nodes where that is possible."
                    nullable: true
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  imagePullSecrets:
                    description: Names of Secrets with which the image is pulled.
                    items:
                      type: string
                    maxItems: 10
                    nullable: true
                    type: array
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Labels that a node must have.
                    maxProperties: 20
                    nullable: true
                    type: object
                  priorityClassName:
                    description: As in a pod.
                    maxLength: 253
                    nullable: true
                    type: string
                  tolerations:
                    description: "Taints that don't keep pods away."
                    items:
                      description: As in a pod.
                      properties:
                        effect:
                          description: "`NoSchedule`, `PreferNoSchedule` or `NoExecute`."
                          nullable: true
                          type: string
                        key:
                          description: "The taint's key."
                          nullable: true
                          type: string
                        operator:
                          description: Exists or Equal.
                          nullable: true
                          type: string
                        tolerationSeconds:
                          description: How long pods stay on a node that got the taint.
                          format: int64
                          nullable: true
                          type: integer
                        value:
                          description: "The taint's value."
                          nullable: true
                          type: string
                      type: object
                    maxItems: 20
                    nullable: true
                    type: array
                type: object
              restoreFrom:
                description: "Begins with what a backup knows, where the cluster has no metadata or has lost it all."
                nullable: true
                properties:
                  backup:
                    description: The name of a backup in the store. A SearchBackup shows it as newest.
                    maxLength: 128
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: "a backup's name has A-Z a-z 0-9 . _ -"
                      rule: "self.matches('^[A-Za-z0-9._-]+$')"
                  owner:
                    description: "The group that owns the store until now and is replaced for good: the incarnation in the status of its SearchCluster. Needed where the\noperator does not know it; the status then tells which one it is and when it last wrote."
                    maxLength: 16
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "an incarnation has up to 16 digits, 0 to 9 and a to f"
                      rule: "self.matches('^[0-9a-f]+$')"
                required:
                - backup
                type: object
              retention:
                description: "How long entries are kept, such as 36h, 30d, 2w or 1y, or forever (the default). A LogNamespace says otherwise for its own namespace."
                maxLength: 10
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "write a whole number with h, d, w or y, such as 30d, or forever"
                  rule: "self.matches('^([1-9][0-9]*[hdwy]|forever)$')"
              store:
                description: "The object store: all logs lie there."
                properties:
                  bucket:
                    description: The bucket. It must exist.
                    maxLength: 63
                    minLength: 3
                    type: string
                    x-kubernetes-validations:
                    - message: "a bucket's name has a-z, 0-9, . and -"
                      rule: "self.matches('^[a-z0-9][a-z0-9.-]*[a-z0-9]$')"
                  endpoint:
                    description: "The server, where it is not AWS, such as `http://minio.storage:9000`."
                    maxLength: 300
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "write a URL, such as http://minio.storage:9000"
                      rule: "self.matches('^https?://[A-Za-z0-9.:_/-]+$')"
                  prefix:
                    description: "The part of the bucket that is this cluster's alone, such as team-a/logs."
                    maxLength: 200
                    minLength: 1
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "write A-Z a-z 0-9 . _ = - between slashes, such as team-a/logs"
                      rule: "self.matches('^[A-Za-z0-9._=-]+(/[A-Za-z0-9._=-]+)*$')"
                  region:
                    description: The region of the bucket.
                    maxLength: 50
                    minLength: 1
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: "write a region, such as eu-central-1"
                      rule: "self.matches('^[a-z0-9-]+$')"
                  secretName:
                    description: A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  serviceAccountAnnotations:
                    additionalProperties:
                      type: string
                    description: "Annotations of the pods' service accounts that give them a web identity, such as eks.amazonaws.com/role-arn."
                    maxProperties: 10
                    nullable: true
                    type: object
                required:
                - bucket
                type: object
                x-kubernetes-validations:
                - message: "give store.secretName, a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or store.serviceAccountAnnotations for web identity"
                  rule: "has(self.secretName) != has(self.serviceAccountAnnotations)"
                - message: "a cluster stays with its bucket and prefix: its logs lie there. Make another SearchCluster for another store"
                  rule: "self.bucket == oldSelf.bucket && has(self.prefix) == has(oldSelf.prefix) && (!has(self.prefix) || self.prefix == oldSelf.prefix)"
              tokensSecretName:
                description: "A Secret with the key tokens.json: static tokens, beside the rights that follow from Kubernetes' own."
                maxLength: 253
                minLength: 1
                nullable: true
                type: string
              version:
                description: "The version of Siltstone, a tag of the operator's own image. Left out, with image too: the version that the operator brought when the cluster\nwas made."
                maxLength: 128
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "write the tag of an image, such as 0.2.0"
                  rule: "self.matches('^[A-Za-z0-9_][A-Za-z0-9._-]*$')"
            required:
            - store
            type: object
            x-kubernetes-validations:
            - message: "give image or version, not both: the image says which version it is"
              rule: "!(has(self.image) && has(self.version))"
          status:
            description: What the cluster is.
            nullable: true
            properties:
              conditions:
                default: []
                description: "Ready: logs are taken in and searched. Progressing: a change is under way; False with another reason than Done: it stands still."
                items:
                  description: "One statement about an object, for people and for kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: When the status changed last.
                      type: string
                    message:
                      description: "Why, and what to do."
                      type: string
                    observedGeneration:
                      description: The generation of the object that this was said of.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Why, in one word."
                      type: string
                    status:
                      description: "True, False or Unknown."
                      type: string
                    type:
                      description: What it is about.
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
                description: "The same of the embedders, where the spec asks for any."
                nullable: true
                type: string
              entries:
                description: "Entries that can be found, rounded, as of some minutes ago."
                nullable: true
                type: string
              gpuPool:
                description: "What the GPU pool does, and until when."
                nullable: true
                type: string
              image:
                description: "The image of all pods. It stays the same until the spec asks for another, whatever image the operator brings."
                nullable: true
                type: string
              imageIsAsked:
                description: The image is that of spec.image. Without it the operator chooses again.
                type: boolean
              imageOfVersion:
                description: What spec.version was when the image was chosen.
                nullable: true
                type: string
              indexers:
                description: "Indexers that are ready, of those that the spec asks for: 3/3."
                nullable: true
                type: string
              message:
                default: ""
                description: "What is wrong, or what is being done. Empty when all is well."
                type: string
              metadata:
                description: The metadata group.
                nullable: true
                properties:
                  incarnation:
                    description: The life of the group. restoreFrom.owner takes it.
                    nullable: true
                    type: string
                  members:
                    default: []
                    description: All members.
                    items:
                      description: A member.
                      properties:
                        number:
                          description: "Its number, which is part of the names of its pod and volume."
                          format: int64
                          type: integer
                        state:
                          description: "ready, or what is wrong."
                          type: string
                        votes:
                          description: Whether it has a vote.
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
                    description: "Members with a vote that are up and have caught up, of all with a vote: 3/3."
                    type: string
                type: object
              observedGeneration:
                description: The generation of the spec that all this is about.
                format: int64
                nullable: true
                type: integer
              restoredFrom:
                description: The backup that the cluster was restored from last. It is not restored again while spec.restoreFrom names the same.
                nullable: true
                type: string
              stored:
                description: "Bytes on the object store, rounded likewise."
                nullable: true
                type: string
              version:
                description: The oldest version that a metadata member runs.
                nullable: true
                type: string
              volumesLeft:
                description: "Volumes of members that are no more. Nothing uses them; delete them when you are sure."
                items:
                  description: A volume that nothing uses.
                  properties:
                    claim:
                      description: The name of the PersistentVolumeClaim.
                      type: string
                  required:
                  - claim
                  type: object
                maxItems: 100
                type: array
            type: object
        required:
        - spec
        title: SearchCluster
        type: object
        x-kubernetes-validations:
        - message: "the name becomes part of others: 40 characters at most, a-z, 0-9 and -, a letter first"
          rule: "size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
        - message: "names that end in -metadata, -indexer or -embedder are those of a cluster's parts: choose another"
          rule: "!self.metadata.name.matches('-(metadata|indexer|embedder)$')"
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
        description: How logs of one namespace are kept. Its name is default. Who may create lognamespaces/entries in a namespace may write its logs.
        properties:
          spec:
            description: "How long logs of this namespace are kept, where that differs from the cluster's retention."
            properties:
              retention:
                description: "How long entries are kept, such as 36h, 30d, 2w or 1y, or forever. Left out: as long as the cluster says."
                maxLength: 10
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "write a whole number with h, d, w or y, such as 30d, or forever"
                  rule: "self.matches('^([1-9][0-9]*[hdwy]|forever)$')"
            type: object
          status:
            description: What became of it.
            nullable: true
            properties:
              conditions:
                default: []
                description: "Applied: whether clusters keep entries for so long."
                items:
                  description: "One statement about an object, for people and for kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: When the status changed last.
                      type: string
                    message:
                      description: "Why, and what to do."
                      type: string
                    observedGeneration:
                      description: The generation of the object that this was said of.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Why, in one word."
                      type: string
                    status:
                      description: "True, False or Unknown."
                      type: string
                    type:
                      description: What it is about.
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
        - message: "a namespace has one LogNamespace: name it default"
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
        description: "A backup of a SearchCluster in the same namespace. It copies nothing: what it names is kept from being deleted."
        properties:
          spec:
            description: A backup.
            properties:
              cluster:
                description: "The SearchCluster, in the same namespace."
                maxLength: 40
                minLength: 1
                type: string
              deletionPolicy:
                description: "Delete (the default): when this object is deleted, so are its backups. Retain: they stay."
                enum:
                - Retain
                - Delete
                - null
                nullable: true
                type: string
              keep:
                description: "How many backups of the schedule are kept: 7, if left out."
                format: int32
                maximum: 1000.0
                minimum: 1.0
                nullable: true
                type: integer
              schedule:
                description: "When backups are taken, in UTC, as cron writes it: minute, hour, day, month, weekday. \"0 2 * * *\" is every night at two. Left out: once, now."
                maxLength: 100
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: "write five fields of numbers, * , - and /: minute hour day month weekday, such as 0 2 * * *"
                  rule: "self.matches('^ *([0-9*,/-]+ +){4}[0-9*,/-]+ *$')"
            required:
            - cluster
            type: object
            x-kubernetes-validations:
            - message: "a backup belongs to its cluster: make another SearchBackup"
              rule: "self.cluster == oldSelf.cluster"
            - message: "a backup is taken once or by schedule: make another SearchBackup"
              rule: "has(self.schedule) == has(oldSelf.schedule)"
            - message: "keep is for backups with a schedule; one that is taken once is kept as long as its SearchBackup"
              rule: "!has(self.keep) || has(self.schedule)"
          status:
            description: What was taken.
            nullable: true
            properties:
              backups:
                description: "All backups of this object, newest first."
                items:
                  description: A backup that the group knows.
                  properties:
                    name:
                      description: Its name.
                      type: string
                    takenAt:
                      description: When it was taken.
                      type: string
                  required:
                  - name
                  - takenAt
                  type: object
                maxItems: 1000
                type: array
              conditions:
                default: []
                description: "Ready: whether the newest backup is there."
                items:
                  description: "One statement about an object, for people and for kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: When the status changed last.
                      type: string
                    message:
                      description: "Why, and what to do."
                      type: string
                    observedGeneration:
                      description: The generation of the object that this was said of.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Why, in one word."
                      type: string
                    status:
                      description: "True, False or Unknown."
                      type: string
                    type:
                      description: What it is about.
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
                description: The size of all that it keeps from being deleted. The living cluster still uses most of it.
                nullable: true
                type: string
              message:
                description: "What is waited for, or what failed."
                nullable: true
                type: string
              newest:
                description: "The name of the newest backup: what restoreFrom takes."
                nullable: true
                type: string
              phase:
                default: ""
                description: "Waiting, Taking, Done or Failed."
                type: string
              takenAt:
                description: When it was taken.
                format: date-time
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: SearchBackup
        type: object
        x-kubernetes-validations:
        - message: "choose a shorter name: 100 characters at most"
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
        description: "What a SearchCluster in the same namespace has cost in a period, by pool, kind of work, team and namespace."
        properties:
          spec:
            description: A period of a cluster.
            properties:
              cluster:
                description: "The SearchCluster, in the same namespace."
                maxLength: 40
                minLength: 1
                type: string
              refreshHours:
                description: "Until the period is over, the report is computed again after so many hours. Left out: only now, and when it is over."
                format: int32
                maximum: 744.0
                minimum: 1.0
                nullable: true
                type: integer
              since:
                description: "The start, such as 2026-01-01T00:00:00Z. Left out: that of the month which until ends, or in which this object was made."
                format: date-time
                nullable: true
                type: string
              until:
                description: "The end, excluded. Left out: that of the month in which the period starts."
                format: date-time
                nullable: true
                type: string
            required:
            - cluster
            type: object
          status:
            description: "The costs, in US dollars. Each list adds up to the total."
            nullable: true
            properties:
              computedAt:
                description: When the report was computed.
                nullable: true
                type: string
              conditions:
                description: "Ready: whether the report was computed. Its message says why it may be too low."
                items:
                  description: "One statement about an object, for people and for kubectl wait."
                  properties:
                    lastTransitionTime:
                      description: When the status changed last.
                      type: string
                    message:
                      description: "Why, and what to do."
                      type: string
                    observedGeneration:
                      description: The generation of the object that this was said of.
                      format: int64
                      nullable: true
                      type: integer
                    reason:
                      description: "Why, in one word."
                      type: string
                    status:
                      description: "True, False or Unknown."
                      type: string
                    type:
                      description: What it is about.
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
                description: By kind of work.
                items:
                  description: A part of the total.
                  properties:
                    cost:
                      description: "US dollars, with six decimals."
                      type: string
                    name:
                      description: Whose.
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              namespaces:
                description: "By namespace, likewise."
                items:
                  description: A part of the total.
                  properties:
                    cost:
                      description: "US dollars, with six decimals."
                      type: string
                    name:
                      description: Whose.
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              phase:
                description: "Waiting, Open (the period goes on), Final or Failed."
                type: string
              pools:
                description: By pool.
                items:
                  description: A part of the total.
                  properties:
                    cost:
                      description: "US dollars, with six decimals."
                      type: string
                    name:
                      description: Whose.
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              prices:
                description: The source and date of each price list that held.
                items:
                  type: string
                type: array
              since:
                description: "The start of the period, widened to the whole hour."
                type: string
              teams:
                description: "By team: the largest 99, and the others."
                items:
                  description: A part of the total.
                  properties:
                    cost:
                      description: "US dollars, with six decimals."
                      type: string
                    name:
                      description: Whose.
                      type: string
                  required:
                  - cost
                  - name
                  type: object
                type: array
              total:
                description: Everything.
                type: string
              until:
                description: "Its end, likewise."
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
