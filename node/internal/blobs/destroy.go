package blobs

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"choir.example/internal/platform/shred"
)

// Forget removes the cached blobs of a job that has ended. It ignores errors. If the removal fails,
// the node's next poll still lists the job as cached, and the removal is then retried.
func (c *Cache) Forget(job string) {
	c.resident.drop(c.resident.of(job))
	_ = os.RemoveAll(filepath.Join(c.keptDir(), jobDir(job)))
}

// DestroyBlob overwrites and removes all copies of a blob, including partial downloads, and all
// files from which it could be rebuilt.
func (c *Cache) DestroyBlob(id [32]byte) (err error) {
	for _, job := range c.Jobs() {
		if b := c.base(job); b.yields(id[:]) {
			c.resident.drop(c.resident.of(job))
			dir := "kept/" + jobDir(job) + "/" + keptTraining + "/"
			err = errors.Join(err, c.destroy(dir+diffsFile), c.destroy(dir+b.checkpoint()))
		}
	}
	name := hex.EncodeToString(id[:])
	return errors.Join(err, c.destroy("transfers/*/"+name), c.destroy("kept/*/*/"+name))
}

// DestroyJob overwrites and removes the cached blobs of a job.
func (c *Cache) DestroyJob(job string) error {
	c.resident.drop(c.resident.of(job))
	return c.destroy("kept/" + jobDir(job) + "/*/*")
}

func (c *Cache) destroy(pattern string) (err error) {
	names, _ := fs.Glob(os.DirFS(c.dir), pattern) // Glob fails only on malformed patterns
	for _, name := range names {
		err = errors.Join(err, shred.File(filepath.Join(c.dir, name)))
	}
	return err
}
