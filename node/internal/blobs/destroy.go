package blobs

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"choir.example/internal/platform/shred"
)

// Forget removes the blobs of a job that has ended. If that fails, the next poll names the job
// again.
func (c *Cache) Forget(job string) { _ = os.RemoveAll(filepath.Join(c.keptDir(), jobDir(job))) }

// DestroyBlob overwrites and removes all copies of a blob, unfinished ones too.
func (c *Cache) DestroyBlob(id [32]byte) error {
	name := hex.EncodeToString(id[:])
	return errors.Join(c.destroy("transfers/*/"+name), c.destroy("kept/*/*/"+name))
}

// DestroyJob overwrites and removes the kept blobs of a job.
func (c *Cache) DestroyJob(job string) error { return c.destroy("kept/" + jobDir(job) + "/*/*") }

func (c *Cache) destroy(pattern string) (err error) {
	names, _ := fs.Glob(os.DirFS(c.dir), pattern) // the patterns are well formed
	for _, name := range names {
		err = errors.Join(err, shred.File(filepath.Join(c.dir, name)))
	}
	return err
}
