# The values that the chart has no default for.
image: {repository: REGISTRY/fastpaca}
secret: {existing: fastpaca}
