# The values of deploy/kubernetes.
objectStore: {url: "s3://records", endpoint: "https://s3.example.org", accessKey: cpnode, existingSecret: cpnode-s3}
tls: {source: existing}
existingPasswordSecret: cpnode-passwords
zoneLookup: true
