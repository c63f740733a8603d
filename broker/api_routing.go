package broker

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// server is the broker that serves a kind of request. The zero value is invalid, so the API table must state one for each.
type server int

const (
	// receiver is the broker that has received the request, which is never forwarded.
	receiver server = iota + 1
	// partitionLeader is the receiver too, since any broker serves any partition. But clients send the request only to a leader that
	// Metadata has named, so its arrival shows that the listener's advertised address works.
	partitionLeader
	// groupCoordinator is the coordinator of each group in the request. The receiver forwards the request if the client cannot go
	// there itself; see forward.go.
	groupCoordinator
	// allAtAddress are all brokers that share the receiver's address. The handler asks them; see forward_list.go.
	allAtAddress
)

// routing is the column of the API table that says how a request is forwarded between brokers.
type routing struct {
	server server

	// The remaining fields are for groupCoordinator.
	key    int16 // of the request that the functions take
	groups func(kmsg.Request) []string
	// split returns a copy of the request that is about some of its groups, and merge adds the response to such a part to another.
	// Both are nil if the request always has one group.
	split func(r kmsg.Request, groups []string) kmsg.Request
	merge func(into, part kmsg.Response)
	// awaitsRebalance is true if the coordinator may hold the response back until the group's other members have arrived.
	awaitsRebalance bool
}

// The routings of the requests that are not about particular groups.
var (
	servedHere        = routing{server: receiver}
	servedAtLeader    = routing{server: partitionLeader}
	gatheredFromPeers = routing{server: allAtAddress}
)

// crossesLinks reports whether a broker may send the request to another on behalf of a client.
func (r *routing) crossesLinks() bool {
	return r.server == groupCoordinator || r.server == allAtAddress
}

// toCoordinator returns the routing of a request that is about one group.
func toCoordinator[R kmsg.Request](group func(R) string) routing {
	var request R
	return routing{
		server: groupCoordinator,
		key:    request.Key(),
		groups: func(r kmsg.Request) []string { return []string{group(r.(R))} },
	}
}

// toRebalance is toCoordinator for a request that waits for a rebalance.
func toRebalance[R kmsg.Request](group func(R) string) routing {
	r := toCoordinator(group)
	r.awaitsRebalance = true
	return r
}

// toCoordinators returns the routing of a request with a list of group IDs, whose response has a list with a result for each.
func toCoordinators[T any, R interface {
	*T
	kmsg.Request
}, A kmsg.Response, G any](groups func(R) *[]string, results func(A) *[]G) routing {
	var request R
	return routing{
		server: groupCoordinator,
		key:    request.Key(),
		groups: func(r kmsg.Request) []string { return *groups(r.(R)) },
		split: func(r kmsg.Request, ids []string) kmsg.Request {
			part := R(new(*r.(R)))
			*groups(part) = ids
			return part
		},
		merge: func(into, part kmsg.Response) {
			all := results(into.(A))
			*all = append(*all, *results(part.(A))...)
		},
	}
}

// fetchesManyGroups is the first version of OffsetFetch that has a list of groups.
const fetchesManyGroups = 8

// offsetFetchRouting is toCoordinators for OffsetFetch, which has one group in older versions, and a list of structures in newer ones.
var offsetFetchRouting = routing{
	server: groupCoordinator,
	key:    int16(kmsg.OffsetFetch),
	groups: func(request kmsg.Request) (ids []string) {
		r := request.(*kmsg.OffsetFetchRequest)
		if r.Version < fetchesManyGroups {
			return []string{r.Group}
		}
		for i := range r.Groups {
			ids = append(ids, r.Groups[i].Group)
		}
		return ids
	},
	split: func(request kmsg.Request, ids []string) kmsg.Request {
		part := *request.(*kmsg.OffsetFetchRequest)
		sorted := slices.Sorted(slices.Values(ids))
		part.Groups = slices.DeleteFunc(slices.Clone(part.Groups), func(g kmsg.OffsetFetchRequestGroup) bool {
			_, found := slices.BinarySearch(sorted, g.Group)
			return !found
		})
		return &part
	},
	merge: func(into, part kmsg.Response) {
		all := into.(*kmsg.OffsetFetchResponse)
		all.Groups = append(all.Groups, part.(*kmsg.OffsetFetchResponse).Groups...)
	},
}

// hasError reports whether a response has an error code, for the whole request or for any group, topic or partition.
func hasError(response kmsg.Response, e *kerr.Error) bool {
	return hasErrorCode(reflect.ValueOf(response).Elem(), e.Code)
}

func hasErrorCode(v reflect.Value, code int16) bool {
	if field := v.FieldByName("ErrorCode"); field.IsValid() && field.Int() == int64(code) {
		return true
	}
	for _, name := range []string{"Groups", "Topics", "Partitions"} {
		list := v.FieldByName(name)
		for i := 0; list.IsValid() && i < list.Len(); i++ {
			if hasErrorCode(list.Index(i), code) {
				return true
			}
		}
	}
	return false
}
