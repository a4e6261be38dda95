package keyindex

import (
	"encoding/binary"
	"errors"
	"slices"
)

// Add inserts entries, and replaces existing entries that have the same keys. The iterator `each`
// must yield the entries in strictly increasing key order, and n is their approximate number. After
// an error, the caller must discard the index and its stored data.
func (x *Index) Add(n int, each func(add func(Entry) error) error) error {
	if n == 0 {
		return nil
	}
	stay, size := len(x.runs), uint64(n)
	w := &writer{Index: x, run: &run{}}
	if stay > 0 {
		w.run.number = x.runs[stay-1].number + 1
	}
	for stay > 0 && x.runs[stay-1].entries < ratio*size {
		stay--
		size += x.runs[stay].entries
		r := &reader{run: x.runs[stay]}
		if err := w.fill(r); err != nil {
			return err
		}
		w.older = append(w.older, r)
	}
	if err := each(w.add); err != nil {
		return err
	}
	if err := w.finish(); err != nil {
		return err
	}
	x.runs = x.runs[:stay]
	if w.run.entries > 0 {
		x.runs = append(x.runs, w.run)
	}
	var list []byte
	for _, r := range x.runs {
		list = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(list, r.number), r.entries)
	}
	return x.values.Put(x.name, list)
}

// writer merges new entries and existing runs (sorted sequences of entries) into a single new run.
type writer struct {
	*Index
	// `older` holds a reader for each existing sorted run that still has entries to merge. The
	// newest run comes first.
	older []*reader
	run   *run
	page  []byte
	last  Key // last key written
}

// reader reads the entries of an existing sorted run in order during a merge. Each page is removed
// from storage after it has been read.
type reader struct {
	*run
	left []byte // unread entries of the current page
	next int
}

// fill loads the reader's next page of entries into r.left. If the reader has no more pages, r.left
// stays empty.
func (w *writer) fill(r *reader) (err error) {
	if r.next == r.pages() {
		w.values.Remove(w.fencesName(r.run))
		return nil
	}
	r.left, err = w.Index.page(nil, r.run, r.next)
	w.values.Remove(w.pageName(r.run, r.next))
	r.next++
	return err
}

func (w *writer) add(e Entry) error {
	if err := w.copyBelow(&e.Key); err != nil {
		return err
	}
	if w.run.entries > 0 && e.compare(w.last) <= 0 {
		return errors.New("keys were added out of order")
	}
	return w.write(e)
}

// copyBelow copies entries from the existing runs to the new run, in key order. It stops before the
// first key that is not less than the given key. If the given key is nil, it copies all remaining
// entries.
func (w *writer) copyBelow(end *Key) error {
	for len(w.older) > 0 {
		at, key := 0, KeyOf(w.older[0].left)
		for i, r := range w.older[1:] {
			if other := KeyOf(r.left); other.compare(key) < 0 {
				at, key = i+1, other
			}
		}
		if end != nil && key.compare(*end) >= 0 {
			break
		}
		r := w.older[at]
		e := entryOf(r.left)
		if r.left = r.left[entryBytes:]; len(r.left) == 0 {
			if err := w.fill(r); err != nil {
				return err
			}
			w.older = slices.DeleteFunc(w.older, func(r *reader) bool { return len(r.left) == 0 })
		}
		if outdated := w.run.entries > 0 && key == w.last; outdated || w.Since != 0 && e.First < w.Since {
			continue
		}
		if err := w.write(e); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) write(e Entry) error {
	if w.page == nil {
		w.page = make([]byte, 0, pageEntries*entryBytes)
	}
	w.page, w.last = e.append(w.page), e.Key
	w.run.entries++
	if len(w.page) < pageEntries*entryBytes {
		return nil
	}
	return w.flush()
}

func (w *writer) flush() error {
	if w.page == nil {
		return nil
	}
	page := w.page
	w.page, w.run.fences = nil, w.last.append(w.run.fences)
	return w.values.Put(w.pageName(w.run, w.run.pages()-1), page)
}

func (w *writer) finish() error {
	if err := w.copyBelow(nil); err != nil {
		return err
	}
	if err := w.flush(); err != nil || w.run.entries == 0 {
		return err
	}
	return w.values.Put(w.fencesName(w.run), slices.Clone(w.run.fences))
}
