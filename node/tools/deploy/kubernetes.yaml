# A cluster of three nodes or more. "Kubernetes" in docs/operate.md has the steps, also for scaling in.
apiVersion: v1
kind: Service
metadata:
  name: roost
spec:
  selector: { app: roost }
  ports:
    - { name: http, port: 8080 }
---
apiVersion: v1
kind: Service
metadata:
  name: roost-peers
spec:
  clusterIP: None
  # No node is ready before it has found the others.
  publishNotReadyAddresses: true
  selector: { app: roost }
  ports:
    - { name: quic, port: 7400, protocol: UDP }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: roost
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: roost }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: roost
spec:
  serviceName: roost-peers
  replicas: 3
  # The first three found the cluster together.
  podManagementPolicy: Parallel
  # A node that is back catches up before an update stops the next one.
  minReadySeconds: 20
  selector:
    matchLabels: { app: roost }
  template:
    metadata:
      labels: { app: roost }
    spec:
      # The variables for a service called roost would be taken for misspelt settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: roost }
      containers:
        - name: roost
          image: roost
          imagePullPolicy: IfNotPresent
          env:
            - name: ROOST_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: ROOST_ADVERTISE
              value: $(ROOST_NAME).roost-peers:7400
            - name: ROOST_PEERS
              value: roost-0.roost-peers:7400,roost-1.roost-peers:7400,roost-2.roost-peers:7400
            # Below the mount, so that a recovery can make a new folder beside it.
            - name: ROOST_DATA
              value: /var/lib/roost/data
            - name: ROOST_SECRET_FILE
              value: /etc/roost/secret
          ports:
            - { name: http, containerPort: 8080 }
            - { name: quic, containerPort: 7400, protocol: UDP }
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            # The node serves until its endpoint is gone from all proxies.
            preStop:
              exec: { command: [sleep, "5"] }
          resources:
            requests: { cpu: "1", memory: 2Gi }
            # The node takes its memory budget from the limit. A pod above its request is the first to be evicted.
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/roost }
            - { name: secret, mountPath: /etc/roost, readOnly: true }
      volumes:
        - name: secret
          secret: { secretName: roost, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
