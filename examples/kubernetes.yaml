# SPDX-License-Identifier: Apache-2.0
# Four pods that work for a run outside the cluster.  This file was written from
# the documentation of Kubernetes (1.26 or later), and has never been run in a
# cluster.
#
#     ebsp run -n 4 --invite invitation -- python3 train.py
#     kubectl create secret generic ebsp-invitation --from-file=invitation
#     kubectl apply -f kubernetes.yaml
#
# The pods must be able to reach the address in the invitation, see
# ebsp-join(1).  They need no Service and no open port.
apiVersion: batch/v1
kind: Job
metadata:
  name: ebsp-joiners
spec:
  parallelism: 4
  backoffLimit: 20
  podFailurePolicy:
    rules:
      # A pod that is evicted or preempted is replaced.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
      # After these exit statuses of "ebsp join" another try does not help.
      - action: FailJob
        onExitCodes:
          containerName: joiner
          operator: In
          values: [1, 2, 3, 6]
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      containers:
        - name: joiner
          # Your own image, with ebsp, and train.py in its working directory.
          image: YOUR-IMAGE
          command: [ebsp, join, /secret/invitation, --, python3, train.py]
          resources:
            limits:
              nvidia.com/gpu: 1
          volumeMounts:
            - name: invitation
              mountPath: /secret
              readOnly: true
      volumes:
        - name: invitation
          secret:
            secretName: ebsp-invitation
