package validate

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// Input is a column of a schema that several files share.
type Input struct {
	Name string
	Kind schemas.Kind
	In   []bool // for each file, whether it has the column
}

// Renamed describes the inputs that may be one column under two names: they have the same kind, and
// no file has both. Each input is described at most once. `files` holds the names of the files.
func Renamed(inputs []Input, files []string) (found []string) {
	paired := make([]bool, len(inputs))
	for i, a := range inputs {
		for j := i + 1; j < len(inputs) && !paired[i]; j++ {
			b := inputs[j]
			if paired[j] || a.Kind != b.Kind || a.sharesFile(b) {
				continue
			}
			paired[i], paired[j] = true, true
			found = append(found, fmt.Sprintf("column %s of %s and column %s of %s may be one column "+
				"under two names, because no file has both", a.Name, files[slices.Index(a.In, true)],
				b.Name, files[slices.Index(b.In, true)]))
		}
	}
	if len(found) > maxListed+1 {
		return append(found[:maxListed], fmt.Sprintf("and %d more such pairs", len(found)-maxListed))
	}
	return found
}

func (a Input) sharesFile(b Input) bool {
	for i, has := range a.In {
		if has && b.In[i] {
			return true
		}
	}
	return false
}
