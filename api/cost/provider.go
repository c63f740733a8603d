package cost

// The values of Estimate.Provider.
const (
	ProviderAWS    = "aws"
	ProviderGoogle = "google"
	ProviderAzure  = "azure"
	ProviderOther  = "other"
)

// provider returns who runs the cluster's object store, or "" if no process has a store that charges for its use. If the processes
// differ, any other provider takes precedence over AWS.
func (c *Cluster) provider() (provider string) {
	for _, p := range c.processes() {
		if p.usage == nil {
			continue
		}
		switch kind := p.usage.Store; {
		case kind == "none", kind == "directory", kind == "memory":
		case kind == "s3" && !p.usage.StoreIsOtherS3:
			provider = ProviderAWS
		case kind == "gcs":
			return ProviderGoogle
		case kind == "azure":
			return ProviderAzure
		default:
			return ProviderOther
		}
	}
	return provider
}

// hasRegionalSubnets reports whether the provider's subnets span zones, so that an address does not reveal a client's zone.
func (c *Cluster) hasRegionalSubnets() bool {
	provider := c.provider()
	return provider == ProviderGoogle || provider == ProviderAzure
}
