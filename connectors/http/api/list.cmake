# The APIs that Synod knows: each has its NAME.yaml here.
set(api_known
)
