package store

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"choir.example/node/store/internal/keyindex"
)

func describeValue(name string) string {
	switch {
	case strings.HasPrefix(name, tokenIndexName):
		return "the list of recent batches"
	case strings.HasPrefix(name, vectorsPrefix) || name == encodingsName:
		return "the cached vectors of its texts"
	case name == dialectValue:
		return "the memory of how its files are written"
	case strings.HasPrefix(name, keyIndexName) || name == keyGapsName:
		return "the index of keys"
	}
	return fmt.Sprintf("its part %q", name)
}

// mendValue puts back a value in which a bit has flipped, and removes any other damaged one.
func (c *change) mendValue(v *value) error {
	plain, err := c.s.readFlipped(nil, v.body)
	switch {
	case err == nil:
		return c.put(v.name, plain)
	case !isUnsealed(err):
		return err
	case v.name == keyGapsName:
		all, _ := json.Marshal([]keyindex.Gap{{To: math.MaxUint64}}) // numbers always encode
		return c.put(v.name, all)
	}
	c.remove(v.name)
	return nil
}

// dropValue removes a value, in a change of its own.
func (s *Store) dropValue(ctx context.Context, name string) error {
	c, err := s.edit(ctx)
	if err != nil {
		return err
	}
	defer c.abort()
	c.remove(name)
	return c.commit()
}
