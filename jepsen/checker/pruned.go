package checker

import "github.com/anishathalye/porcupine"

// The log start offset and the high watermark only grow. So every order that explains a history has all operations that
// saw a value before the one that changes it. The plain model learns that only when such an operation returns. If a
// paused node answers one read seconds late, the search first tries every order of the hundreds of operations in between.

// prunedState is a state with the number of operations that have seen its log start offset and its high watermark.
type prunedState struct {
	state
	sawStart int
	sawEnd   int
}

// witnesses are the number of operations in a history that saw each log start offset and each high watermark.
type witnesses struct {
	ofStart map[int64]int
	ofEnd   map[int64]int
}

// prunedModel is logModel for these operations, without the steps after which no order can explain them.
func prunedModel(operations []porcupine.Operation) porcupine.Model {
	w := witnesses{ofStart: map[int64]int{}, ofEnd: map[int64]int{}}
	for _, o := range operations {
		start, end := o.Input.(*input).saw()
		w.ofStart[start]++
		w.ofEnd[end]++
	}
	return porcupine.Model{
		Init:  func() any { return prunedState{} },
		Step:  func(s, in, _ any) (bool, any) { return w.step(s.(prunedState), in.(*input)) },
		Equal: func(a, b any) bool { return a.(prunedState).equal(b.(prunedState).state) },
	}
}

// step is that of the plain model, but does not leave a value that another operation has yet to see.
func (w witnesses) step(s prunedState, in *input) (bool, prunedState) {
	ok, after := s.step(in)
	if !ok {
		return false, s
	}
	if after.start != s.start {
		ok = s.sawStart == w.ofStart[s.start]
		s.sawStart = 0
	}
	if after.end != s.end {
		ok = s.sawEnd == w.ofEnd[s.end]
		s.sawEnd = 0
	}
	s.state = after
	start, end := in.saw()
	if start >= 0 {
		s.sawStart++
	}
	if end >= 0 {
		s.sawEnd++
	}
	return ok, s
}

// saw returns the log start offset and the high watermark right after the operation, or -1 where its answer does not say.
func (in *input) saw() (start, end int64) {
	switch {
	case in.read != nil:
		return in.read.start, in.read.end
	case in.commit != nil:
		return in.commit.start, -1
	default:
		return -1, -1
	}
}
