package assignor

// ranking is a min-heap of indexes, ordered by rank and then by index. An element holds the rank in the upper 32 bits and the index in the
// lower 32 bits, so that a comparison is one instruction. With container/heap, comparing and swapping took most of an assignment's time.
type ranking []int64

const rankShift = 32

// add appends an element. The caller must call order before using the heap.
func (r *ranking) add(rank, index int) { *r = append(*r, int64(rank)<<rankShift|int64(index)) }

func (r *ranking) order() {
	for i := len(*r)/2 - 1; i >= 0; i-- {
		r.sink(i)
	}
}

// first returns the index that is stored in the element with the lowest rank.
func (r *ranking) first() int { return int(uint32((*r)[0])) }

// demote increments the rank of the first element.
func (r *ranking) demote() {
	(*r)[0] += 1 << rankShift
	r.sink(0)
}

// drop removes the first element.
func (r *ranking) drop() {
	last := len(*r) - 1
	(*r)[0] = (*r)[last]
	*r = (*r)[:last]
	r.sink(0)
}

// sink moves the element at position i down the heap until neither child is smaller.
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
