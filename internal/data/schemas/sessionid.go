package schemas

import (
	"math"
	"slices"
	"strings"
)

// SessionPrefix turns a session id into an id that can be shown, erased and named in an erasure
// order. Without it, session 77 could not be told from customer 77.
const SessionPrefix = "session:"

// HashSession returns the first values that a session column may store for an id that starts with
// SessionPrefix, one for each spelling. It returns nil if the id names no session that a table
// could store.
func HashSession(id string) (hashes []float64) {
	id, prefixed := strings.CutPrefix(id, SessionPrefix)
	if id = strings.TrimSpace(id); !prefixed || id == "" {
		return nil
	}
	spellings := []string{id, FoldedID(id)}
	if IsInteger(FoldedID(id)) {
		spellings = append(spellings, WithComma.Of(id))
	}
	for _, text := range slices.Compact(spellings) {
		if hash := HashOfID(&Column{Kind: Key}, text); !math.IsNaN(hash) {
			hashes = append(hashes, hash)
		}
	}
	return hashes
}
