package products

import (
	"bytes"
	"slices"

	"choir.example/internal/basket/catalogue"
	"choir.example/node/store/internal/engine"
)

// Use calls f with the catalogue's index, which is nil if the catalogue is empty. No other caller
// can use the index until f returns. `version` changes whenever the index does. The first call
// loads the index, and so does the first after a restore or a repair.
func (c *Catalogue) Use(f func(index *catalogue.Index, version uint64) error) error {
	for !c.lockIfCurrent() {
		if err := c.load(); err != nil {
			return err
		}
	}
	defer c.mu.Unlock()
	return f(c.index, c.version)
}

// Bytes returns about how much memory the index occupies. It is 0 until the first call of Use.
func (c *Catalogue) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.index.Bytes()
}

// lockIfCurrent acquires c.mu if the index has all acknowledged changes.
func (c *Catalogue) lockIfCurrent() bool {
	c.mu.Lock()
	if c.loaded && (c.writing || c.stamp == stampOf(c.table.State())) {
		return true
	}
	c.mu.Unlock()
	return false
}

func (c *Catalogue) load() error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if c.lockIfCurrent() {
		c.mu.Unlock()
		return nil
	}
	sn := c.table.Pin()
	defer sn.Close()
	return c.rebuild(sn)
}

// rebuild replaces the index with a new one. Requests use the old one meanwhile.
func (c *Catalogue) rebuild(sn *engine.Snapshot) error {
	var index *catalogue.Index
	stamp := stampOf(sn.State())
	if stamp != 0 {
		s, err := openStored(sn, sn.State().Schema)
		if err != nil {
			return err
		}
		index = catalogue.New(s.layout.Attributes)
		if err := s.scan(func(e entry) error { return put(index, e) }); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index = index
	c.stamp = stamp
	c.loaded = true
	c.version++
	return nil
}

// put makes the index match an entry, which has no body if its product was removed.
func put(index *catalogue.Index, e entry) error {
	p, err := e.decode()
	switch {
	case err != nil:
		return err
	case p.exists():
		index.Put(p.item())
	default:
		index.Remove(p.ID)
	}
	return nil
}

// beginWrite reports whether the index matches the state before a commit. If so, requests keep
// using it until endWrite.
func (c *Catalogue) beginWrite(before *engine.State) (follows bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = c.loaded && c.stamp == stampOf(before)
	return c.writing
}

func (c *Catalogue) endWrite() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = false
}

// follow applies a commit to the index. Requests run between the shards.
func (c *Catalogue) follow(old *stored, changed []int) error {
	sn := c.table.Pin()
	defer sn.Close()
	now, err := openStored(sn, sn.State().Schema)
	if err != nil {
		return err
	}
	// Only a holder of c.changing replaces the index, so reading the pointer needs no lock.
	if c.index == nil || stampOf(sn.State()) == 0 ||
		!slices.Equal(old.layout.Attributes, now.layout.Attributes) {
		return c.rebuild(sn)
	}
	for _, shard := range changed {
		if err := c.followShard(old, now, shard); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stamp = stampOf(sn.State())
	return nil
}

func (c *Catalogue) followShard(old, now *stored, shard int) error {
	before, err := old.shard(shard)
	if err != nil {
		return err
	}
	after, err := now.shard(shard)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version++
	for was, next := range join(before, after) {
		if bytes.Equal(was.body, next.body) {
			continue
		}
		if err := put(c.index, next); err != nil {
			return err
		}
	}
	return nil
}
