package infer

import (
	"io"

	"choir.example/internal/data/readers"
)

// FromOneFile infers a schema for the file of a single node. Unlike [FromFiles], it only suggests
// the key and the owner column, unless the options name them or set Identify. Its memory use is
// bounded, except for the rows' keys and the values that rows inherit.
func FromOneFile(f readers.Format, file File, options JointOptions) (*Draft, error) {
	c := newCollection(f, []File{file}, options)
	c.single, c.suggests = true, !options.Identify
	e := c.files[0]
	var err error
	e.start, err = file.Reader.Seek(0, io.SeekCurrent)
	e.piped = err != nil
	d, err := c.draft()
	if err != nil {
		return nil, err
	}
	return d, nil
}

// suggestIdentity sets the owner column and the key if the caller named them, and otherwise
// suggests them. An unconfirmed key would be unsafe: if the ids restart in each export, later
// imports would overwrite unrelated rows.
func (c *collection) suggestIdentity(all *drafter, out *Draft) error {
	if c.choices.Owner != "" {
		owner := c.chooseOwner(all, out)
		out.Owner = ""
		if owner != nil {
			c.setOwner(out, owner)
		}
	}
	c.skipOtherOwners(out)
	if c.choices.Key != nil {
		return c.setKey(all, out)
	}
	for _, key := range c.keys(all, out.Schema) {
		if s, _ := c.keyed(out, key); s.Validate() == nil && c.identifies(key) {
			for _, column := range key {
				out.Key = append(out.Key, column.name)
			}
			break
		}
	}
	return nil
}
