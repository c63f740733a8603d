package assignor

// ranking is a min-heap of indexes by rank; of equal ranks the lowest index comes first. An element has the rank in
// its upper half and the index in its lower, so that a comparison is one instruction: with package heap, comparing
// and swapping took most of an assignment's time.
type ranking []int64

const rankShift = 32

// add must be followed by order.
func (r *ranking) add(rank, index int) { *r = append(*r, int64(rank)<<rankShift|int64(index)) }

func (r *ranking) order() {
	for i := len(*r)/2 - 1; i >= 0; i-- {
		r.sink(i)
	}
}

func (r *ranking) first() int { return int(uint32((*r)[0])) }

// demote adds one to the rank of the first.
func (r *ranking) demote() {
	(*r)[0] += 1 << rankShift
	r.sink(0)
}

// drop removes the first.
func (r *ranking) drop() {
	last := len(*r) - 1
	(*r)[0] = (*r)[last]
	*r = (*r)[:last]
	r.sink(0)
}

func (r *ranking) sink(i int) {
	all := *r
	for child := 2*i + 1; child < len(all); i, child = child, 2*child+1 {
		if child+1 < len(all) && all[child+1] < all[child] {
			child++
		}
		if all[i] < all[child] {
			return
		}
		all[i], all[child] = all[child], all[i]
	}
}
