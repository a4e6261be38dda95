package consolepages

import (
	"fmt"
	"sync"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// logIndex holds what pages need from the whole audit log. The log is compressed in memory, so
// reading all of it for each request would take seconds.
type logIndex struct {
	kinds []byte // the kind of each record
	// terms holds the records that affect jobs' terms, including regroupings, oldest first.
	terms []indexedRecord
}

type indexedRecord struct {
	audit.Record
	index uint64
}

// logIndexer keeps the index of a growing log. The zero value is ready to use.
type logIndexer struct {
	mu    sync.Mutex // guards log and index
	log   audit.Log
	index logIndex
}

// indexOf returns the index of a log. It reads only the records that it has not seen before.
func (x *logIndexer) indexOf(log audit.Log) (logIndex, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	common := min(log.Size(), x.log.Size())
	known, _ := x.log.RootAt(common) // cannot fail: both logs are long enough
	if root, _ := log.RootAt(common); root != known {
		x.log, x.index = audit.Log{}, logIndex{}
	}
	index := x.index
	for i := x.log.Size(); i < log.Size(); i++ {
		raw := log.Record(i)
		kind := raw[1] // a record starts with one byte each for its version and its kind
		index.kinds = append(index.kinds, kind)
		if !oversight.AffectsTerms(audit.Kind(kind)) {
			continue
		}
		rec, err := audit.Decode(raw)
		if err != nil {
			return logIndex{}, fmt.Errorf("record %d: %w", i, err)
		}
		index.terms = append(index.terms, indexedRecord{rec, i})
	}
	if log.Size() > x.log.Size() {
		x.log, x.index = log, index
	}
	// A concurrent request may already have indexed a longer log.
	n := len(index.terms)
	for n > 0 && index.terms[n-1].index >= log.Size() {
		n--
	}
	return logIndex{index.kinds[:log.Size()], index.terms[:n]}, nil
}
