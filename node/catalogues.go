package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/leaf/blob"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A schema that lists a catalogue has megabytes. Tasks name it as a blob, and the header of each
// round's model repeats it. A node keeps both on disk, so that it fetches them once for a job.

// maxCatalogues is the number of files that a node keeps, two for a job.
const maxCatalogues = 16

// catalogues returns the directory of these files.
func (n *Node) catalogues() partials {
	p := n.partialsOf(ofTask)
	if p.dir != "" {
		p.dir = filepath.Join(n.cfg.Dir, "catalogues")
	}
	return p
}

// withSchema returns a task whose job has its whole schema.
func (n *Node) withSchema(ctx context.Context, t *choirv1.Task) (*choirv1.Task, error) {
	if n.outlined = nil; !jobspec.IsOutline(t.Job) {
		return t, nil
	}
	name := hex.EncodeToString(t.Job.SchemaBlob)
	schema := n.catalogues().read(name)
	if id := blob.ID(schema); !bytes.Equal(id[:], t.Job.SchemaBlob) {
		var err error
		if schema, err = n.fetchForTask(ctx, t.Job.SchemaBlob); err != nil {
			return t, fmt.Errorf("schema of job %s: %w", t.Job.Name, err)
		}
		n.keepCatalogue(name, schema)
	}
	whole := proto.CloneOf(t)
	jobspec.Fill(whole.Job, schema)
	n.outlined = t
	return whole, nil
}

// fetchAfterHeader fetches the model of a task. It lets the download resume after the header of the
// job's last model. Should that differ, the download begins again.
func (n *Node) fetchAfterHeader(ctx context.Context, t *choirv1.Task, d *download) ([]byte, error) {
	name := fmt.Sprintf("header-%x", sha256.Sum256(append([]byte(t.Job.Name), t.Statistics...)))
	header, file := n.catalogues().read(name), hex.EncodeToString(d.id)
	if len(d.disk.read(file)) < len(header) {
		d.disk.write(file, 0, header)
	}
	body, err := n.client.fetch(ctx, d)
	if len(body) >= 8 { // a safetensors file begins with the length of its header
		now := body[:min(binary.LittleEndian.Uint64(body), uint64(len(body)))]
		if !bytes.Equal(now, header) {
			n.keepCatalogue(name, now)
		}
	}
	return body, err
}

// keepCatalogue saves a file, and removes the oldest ones.
func (n *Node) keepCatalogue(name string, body []byte) {
	disk := n.catalogues()
	var files []os.FileInfo
	for _, e := range disk.files() {
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var newest []string
	for _, f := range files[:min(len(files), maxCatalogues-1)] {
		newest = append(newest, f.Name())
	}
	disk.keepOnly(newest...)
	disk.write(name, 0, body)
}
