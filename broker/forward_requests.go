package broker

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// isGroupRequest reports whether only a group's coordinator can serve a request.
func isGroupRequest(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.ConsumerGroupHeartbeat,
		kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.OffsetFetch, kmsg.OffsetDelete,
		kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.DeleteGroups,
		kmsg.ShareGroupDescribe, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets:
		return true
	}
	return false
}

// crossesLinks reports whether a broker may send a request to another on behalf of a client.
func crossesLinks(key int16) bool { return isGroupRequest(key) || kmsg.Key(key) == kmsg.ListGroups }

// fetchesManyGroups is the version of OffsetFetch from which on it has a list of groups.
const fetchesManyGroups = 8

// groupsOf returns the groups that a group request is about.
func groupsOf(request kmsg.Request) (ids []string) {
	switch r := request.(type) {
	case *kmsg.JoinGroupRequest:
		return []string{r.Group}
	case *kmsg.SyncGroupRequest:
		return []string{r.Group}
	case *kmsg.HeartbeatRequest:
		return []string{r.Group}
	case *kmsg.LeaveGroupRequest:
		return []string{r.Group}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return []string{r.Group}
	case *kmsg.OffsetCommitRequest:
		return []string{r.Group}
	case *kmsg.TxnOffsetCommitRequest:
		return []string{r.Group}
	case *kmsg.OffsetDeleteRequest:
		return []string{r.Group}
	case *kmsg.DescribeGroupsRequest:
		return r.Groups
	case *kmsg.ConsumerGroupDescribeRequest:
		return r.Groups
	case *kmsg.DeleteGroupsRequest:
		return r.Groups
	case *kmsg.ShareGroupDescribeRequest:
		return r.GroupIDs
	case *kmsg.AlterShareGroupOffsetsRequest:
		return []string{r.GroupID}
	case *kmsg.DeleteShareGroupOffsetsRequest:
		return []string{r.GroupID}
	case *kmsg.OffsetFetchRequest:
		if r.Version < fetchesManyGroups {
			return []string{r.Group}
		}
		for i := range r.Groups {
			ids = append(ids, r.Groups[i].Group)
		}
	}
	return ids
}

// withGroups returns the part of a request that is about some of its groups.
func withGroups(request kmsg.Request, ids []string) kmsg.Request {
	switch r := request.(type) {
	case *kmsg.DescribeGroupsRequest:
		part := *r
		part.Groups = ids
		return &part
	case *kmsg.ConsumerGroupDescribeRequest:
		part := *r
		part.Groups = ids
		return &part
	case *kmsg.DeleteGroupsRequest:
		part := *r
		part.Groups = ids
		return &part
	case *kmsg.ShareGroupDescribeRequest:
		part := *r
		part.GroupIDs = ids
		return &part
	case *kmsg.OffsetFetchRequest:
		part := *r
		sorted := slices.Sorted(slices.Values(ids))
		part.Groups = slices.DeleteFunc(slices.Clone(r.Groups), func(g kmsg.OffsetFetchRequestGroup) bool {
			_, found := slices.BinarySearch(sorted, g.Group)
			return !found
		})
		return &part
	}
	return request
}

// mergeResponses adds the response to one part of a request to those of the others, which may be nil.
func mergeResponses(others, part kmsg.Response) kmsg.Response {
	switch r := others.(type) {
	case nil:
		return part
	case *kmsg.DescribeGroupsResponse:
		r.Groups = append(r.Groups, part.(*kmsg.DescribeGroupsResponse).Groups...)
	case *kmsg.ConsumerGroupDescribeResponse:
		r.Groups = append(r.Groups, part.(*kmsg.ConsumerGroupDescribeResponse).Groups...)
	case *kmsg.DeleteGroupsResponse:
		r.Groups = append(r.Groups, part.(*kmsg.DeleteGroupsResponse).Groups...)
	case *kmsg.ShareGroupDescribeResponse:
		r.Groups = append(r.Groups, part.(*kmsg.ShareGroupDescribeResponse).Groups...)
	case *kmsg.OffsetFetchResponse:
		r.Groups = append(r.Groups, part.(*kmsg.OffsetFetchResponse).Groups...)
	}
	return others
}

// saysNotCoordinator reports whether a response has that error anywhere. Each kind has its own place for it.
func saysNotCoordinator(response kmsg.Response) bool { return says(response, kerr.NotCoordinator) }

// says reports whether a response has an error, at any level.
func says(response kmsg.Response, e *kerr.Error) bool {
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
