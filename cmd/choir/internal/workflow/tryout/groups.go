package tryout

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// markGroups sets each record's group and the group's start. Without a value in the schema's group
// column, a record forms its own group. Equal values in different files are different groups,
// because each shop numbers its own orders.
func markGroups(s *schemas.Schema, records []*record) {
	type key struct {
		file, alone int
		hash        [16]byte
	}
	keys := schemas.GroupKeys(s)
	numbers := series.DenseIDs(len(records), func(i int) key {
		if keys != nil {
			if hash, ok := keys.Of(records[i].row); ok {
				return key{file: records[i].file, hash: hash}
			}
		}
		return key{alone: 1 + i}
	})
	for i, r := range records {
		r.group = numbers[i]
	}
	for _, group := range groupsIn(records) {
		start := math.NaN()
		if times := timesOf(group); times != nil {
			start = times[0]
		}
		for _, r := range group {
			r.start = start
		}
	}
}

// groupsIn returns the records of each group, in order of first appearance.
func groupsIn(records []*record) [][]*record {
	return groupBy(records, func(r *record) int32 { return r.group })
}
