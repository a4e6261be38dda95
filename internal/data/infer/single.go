package infer

import (
	"io"

	"choir.example/internal/data/readers"
)

// FromOneFile infers a schema for the file of a single node. Its memory use is bounded, except for
// the rows' keys and the values that rows inherit.
func FromOneFile(f readers.Format, file File, options JointOptions) (*Draft, error) {
	return newCollection(f, []File{file}, options).draftOne()
}

func (c *collection) draftOne() (d *Draft, err error) {
	e := c.files[0]
	e.start, err = e.file.Seek(0, io.SeekCurrent)
	c.single, e.piped = true, err != nil
	if d, err = c.draft(); err != nil {
		return nil, err
	}
	return d, nil
}

// suggestIdentity names a key and an owner column, but leaves the schema without them.
func (c *collection) suggestIdentity(all *drafter, out *Draft) {
	out.Owner = all.suggestOwner(out.Schema)
	for _, key := range c.keys(all, out.Schema) {
		if s, _ := c.keyed(out, key); s.Validate() == nil && c.identifies(key) {
			for _, column := range key {
				out.Key = append(out.Key, column.name)
			}
			return
		}
	}
}
