package kubernetes

import (
	"strconv"
	"strings"
	"time"
)

// object is a JSON object that is sent to the API. The other types here have the fields that are read from it.
type object = map[string]any

type metadata struct {
	Name, UID, ResourceVersion string
	Generation                 int64
	Labels, Annotations        map[string]string
	DeletionTimestamp          *time.Time
	ManagedFields              []object
}

// resource is an object of any kind.
type resource struct{ Metadata metadata }

type secret struct {
	Metadata metadata
	Data     map[string][]byte
}

type configMap struct{ Data map[string]string }

type claim struct {
	Spec struct {
		StorageClassName string
		Resources        struct{ Requests struct{ Storage string } }
	}
}

type statefulSet struct {
	Metadata metadata
	Spec     struct {
		Replicas, MinReadySeconds int
		UpdateStrategy            struct{ Type string }
		VolumeClaimTemplates      []claim
	}
	Status struct {
		ObservedGeneration             int64
		UpdateRevision                 string
		ReadyReplicas, UpdatedReplicas int
	}
}

// version changes with the specification, also if the StatefulSet is created again.
func (s *statefulSet) version() string {
	return s.Metadata.UID + "/" + strconv.FormatInt(s.Metadata.Generation, 10)
}

// observed reports whether the status describes the present specification.
func (s *statefulSet) observed() bool { return s.Status.ObservedGeneration == s.Metadata.Generation }

func (s *statefulSet) podName(ordinal int) string {
	return s.Metadata.Name + "-" + strconv.Itoa(ordinal)
}

// ordinal returns the number in the name of a StatefulSet's pod, or -1 for another name.
func ordinal(set, pod string) int {
	number, found := strings.CutPrefix(pod, set+"-")
	n, err := strconv.Atoi(number)
	if !found || err != nil {
		return -1
	}
	return n
}

type pod struct {
	Metadata metadata
	Spec     struct{ Subdomain string }
	Status   struct {
		Phase             string
		Conditions        []condition
		ContainerStatuses []containerStatus
	}
}

type condition struct {
	Type, Status       string
	LastTransitionTime time.Time
}

type containerStatus struct {
	Name    string
	Started bool
	State   struct{ Waiting struct{ Reason string } }
}

// readiness returns whether the pod is ready, and since when it is or is not.
func (p *pod) readiness() (ready bool, since time.Time) {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "True", c.LastTransitionTime
		}
	}
	return false, time.Time{}
}

func (p *pod) ready() bool {
	ready, _ := p.readiness()
	return ready
}

// node returns the status of the node's container. An admission webhook may have added others.
func (p *pod) node() containerStatus {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == "cpnode" {
			return c
		}
	}
	return containerStatus{}
}
