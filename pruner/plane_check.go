package pruner

// missingMethods is the message with which a worker's constructor logs the optional methods that its control plane lacks.
const missingMethods = "the control plane is missing methods, so these features are disabled; " +
	"a wrapper keeps them by embedding *api.Embedded"
