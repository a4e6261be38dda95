package sorter

import "math/bits"

// minRadixRecords is the number of records below which insertion sort is faster.
const minRadixRecords = 24

// sortRecords sorts in place, by eight bits at a time, starting with the highest bit in which the
// records differ (American flag sort: McIlroy, Bostic and McIlroy, 1993). The records are mostly
// hashes, so two passes usually suffice.
func sortRecords(records []Record) {
	if len(records) < minRadixRecords {
		for i := 1; i < len(records); i++ {
			for k := i; k > 0 && compare(&records[k], &records[k-1]) < 0; k-- {
				records[k], records[k-1] = records[k-1], records[k]
			}
		}
		return
	}
	var differ [2]uint64
	for i := range records {
		differ[0] |= records[i][0] ^ records[0][0]
		differ[1] |= records[i][1] ^ records[0][1]
	}
	field := 0
	if differ[0] == 0 {
		field = 1
	}
	if differ[field] == 0 {
		return
	}
	shift := max(bits.Len64(differ[field])-8, 0)

	// Bucket b will be records[next[b]:end[b]].
	var next, end [256]int
	for i := range records {
		end[byte(records[i][field]>>shift)]++
	}
	for b := 1; b < len(end); b++ {
		next[b] = end[b-1]
		end[b] += end[b-1]
	}
	start := 0
	for b := range end {
		for next[b] < end[b] {
			own := byte(records[next[b]][field] >> shift)
			records[next[b]], records[next[own]] = records[next[own]], records[next[b]]
			next[own]++
		}
		sortRecords(records[start:end[b]])
		start = end[b]
	}
}
