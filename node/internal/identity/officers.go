package identity

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

const officersFile = "officers"

// maxOfficers is the maximum number of officer keys that the node accepts.
const maxOfficers = 64

// Officers holds the fingerprints of the privacy officers' keys. The node first gets them from its
// enrolment token, and later from the coordinators. An Officers is not safe for concurrent use.
type Officers struct {
	file  sealedfile.Mirrored
	log   *slog.Logger
	known bool // known is true once the node has received a list of keys, even an empty one.
	keys  [][]byte
}

// OpenOfficers loads the fingerprints of the privacy officers' keys from the node's directory.
func OpenOfficers(dir string, box *seal.Box, log *slog.Logger) (*Officers, error) {
	o := &Officers{file: sealedfile.MirroredIn(dir, officersFile, box), log: log}
	plain, found, err := readReplaceable(o.file,
		"fetched again from the coordinators; the node cannot detect whether the officers changed in "+
			"the meantime")
	if err != nil {
		return nil, err
	}
	o.known = found
	for line := range strings.Lines(string(plain)) {
		key, err := hex.DecodeString(strings.TrimSpace(line))
		if err != nil {
			return nil, fmt.Errorf("officers %s: %w", o.file.Path(), err)
		}
		o.keys = append(o.keys, key)
	}
	return o, nil
}

// SaveOfficers saves the officer keys that a node receives at enrolment.
func SaveOfficers(dir string, box *seal.Box, keys [][]byte) error {
	return sealedfile.MirroredIn(dir, officersFile, box).Write([]byte(joinKeys(keys, "\n")))
}

// Update saves the officer keys reported by a coordinator, and logs a warning if they have changed.
func (o *Officers) Update(keys [][]byte) {
	if o.known && slices.EqualFunc(keys, o.keys, bytes.Equal) || len(keys) > maxOfficers {
		return
	}
	if err := o.file.Write([]byte(joinKeys(keys, "\n"))); err != nil {
		o.log.Error("failed to save the officers' keys", "error", err)
		return
	}
	if o.known {
		o.log.Warn("the officers' keys of this federation have changed; ask the operator whether "+
			"this is intended", "were", strings.TrimSpace(joinKeys(o.keys, " ")),
			"are", strings.TrimSpace(joinKeys(keys, " ")))
	}
	o.known, o.keys = true, keys
}

// joinKeys concatenates the keys in hexadecimal, and appends the terminator (end) to each key.
func joinKeys(keys [][]byte, end string) string {
	var b strings.Builder
	for _, key := range keys {
		b.WriteString(hex.EncodeToString(key) + end)
	}
	return b.String()
}
