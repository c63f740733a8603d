package broker

import (
	"reflect"

	"github.com/cpnode/cpnode/store"
)

// EachTopic implements cluster.TopicNamer. All requests call their lists Topics or Groups, and a topic Topic and TopicID.
func (c *call) EachTopic(do func(name string, id store.TopicID)) {
	eachTopicIn(reflect.ValueOf(c.Request).Elem(), do)
}

func eachTopicIn(v reflect.Value, do func(string, store.TopicID)) {
	if v.Kind() != reflect.Struct {
		return
	}
	if field := v.FieldByName("Topic"); field.IsValid() {
		var name string
		var id store.TopicID
		if field = reflect.Indirect(field); field.Kind() == reflect.String {
			name = field.String()
		}
		if field = v.FieldByName("TopicID"); field.IsValid() {
			reflect.Copy(reflect.ValueOf(id[:]), field)
		}
		do(name, id)
	}
	for _, name := range []string{"Topics", "Groups"} {
		list := v.FieldByName(name)
		for i := 0; list.Kind() == reflect.Slice && i < list.Len(); i++ {
			eachTopicIn(list.Index(i), do)
		}
	}
}
