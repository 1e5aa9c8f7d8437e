# An application with the sidecar. It needs Kubernetes 1.29.
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  replicas: 2
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      # Kubernetes stops a restartable init container last, so the application can finish its requests.
      initContainers:
        - name: app
          image: registry.example.com/orders:1.0.0 # it listens on port 8080, and has a numeric user other than root
          restartPolicy: Always
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      containers:
        - name: redeliver
          image: registry.example.com/redeliver:1.0.0
          args:
            - consume
            - /etc/redeliver/manifest/orders.json
            - --url=http://127.0.0.1:8080/
            - --key-header=customer # one customer's backlog leaves half of the workers to the others
            - --workers-per-key=4
            - --listen=:9090
            - --amqp-url=amqp://rabbitmq:5672
            - --username=orders
            - --password-file=/etc/redeliver/secrets/password
            - --action-token-file=/etc/redeliver/secrets/action-token
          ports: [{name: probes, containerPort: 9090}]
          # Remove the readiness probe if the application also serves other requests. It fails while the broker is down.
          readinessProbe: {httpGet: {path: /readyz, port: probes}}
          livenessProbe: {httpGet: {path: /livez, port: probes}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: manifest, mountPath: /etc/redeliver/manifest}
            - {name: secrets, mountPath: /etc/redeliver/secrets}
      volumes:
        - {name: manifest, configMap: {name: orders-manifest}}
        - {name: secrets, secret: {secretName: orders}}
---
# This name has the address of every instance.
apiVersion: v1
kind: Service
metadata: {name: orders-replicas, labels: {app: orders}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # an instance that is not ready can still have retries
  selector: {app: orders}
  ports: [{name: probes, port: 9090}]
