package schemas

import "strings"

// SessionPrefix turns a session id into an id that can be shown, erased and named in an erasure
// order. Without it, session 77 could not be told from customer 77.
const SessionPrefix = "session:"

// HashSession returns the first value that a session column stores for an id that starts with
// SessionPrefix. It returns false if the id names no session that a table could store.
func HashSession(id string) (float64, bool) {
	id, prefixed := strings.CutPrefix(id, SessionPrefix)
	if id = strings.TrimSpace(id); !prefixed || id == "" {
		return 0, false
	}
	var values [keyValues]float64
	err := FromText(&Column{Kind: Key}, id, values[:])
	return values[0], err == nil
}
