package blobs

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// catalogues returns the directory that caches large schemas and model file headers. A schema that
// lists a catalogue of items can be megabytes in size. Every task refers to that schema, and the
// header of every round's model file contains another copy. With this cache, the schema and the
// header are each downloaded only once per job.

func (f *Fetcher) catalogues() partial.Dir { return f.Cache.resumable.Sub("catalogues") }

// withSchema handles a task whose job spec contains only the blob id of a large schema. It gets
// that blob from the cache or downloads it, and returns a copy of the task that contains the full
// schema.
func (f *Fetcher) withSchema(ctx context.Context, t *choirv1.Task) (*choirv1.Task, error) {
	name := hex.EncodeToString(t.Job.SchemaBlob)
	schema := f.catalogues().Read(name)
	if !transport.HasID(schema, t.Job.SchemaBlob) {
		var err error
		schema, err = f.Client.Fetch(ctx, f.downloadForTask(t.Job.SchemaBlob))
		f.Progress.Computing()
		if err != nil {
			return t, fmt.Errorf("fetch the schema of job %s: %w", t.Job.Name, err)
		}
		f.saveCatalogue(name, schema)
	}
	whole := proto.CloneOf(t)
	jobspec.Fill(whole.Job, schema)
	return whole, nil
}

// maxCatalogues is the maximum number of large schemas and model file headers that are cached. Each
// job needs two files: its schema and its header.
const maxCatalogues = 16

// fetchAfterHeader downloads a task's model, but avoids downloading the file's header, which is
// large because it contains the schema. It copies the cached header of the job's previous model,
// and downloads only the rest of the file. If the header turns out to have changed, it downloads
// the whole file.
func (f *Fetcher) fetchAfterHeader(
	ctx context.Context, t *choirv1.Task, d *transport.Download,
) ([]byte, error) {
	name := fmt.Sprintf("header-%x", sha256.Sum256(append([]byte(t.Job.Name), t.Statistics...)))
	header, file := f.catalogues().Read(name), hex.EncodeToString(d.ID)
	if len(d.Disk.Read(file)) < len(header) {
		d.Disk.Write(file, 0, header)
	}
	body, err := f.Client.Fetch(ctx, d)
	// Cache this model's header for the next download. The model is a safetensors file, whose first
	// 8 bytes give the length of the header.
	if len(body) >= 8 {
		now := body[:min(binary.LittleEndian.Uint64(body), uint64(len(body)))]
		if !bytes.Equal(now, header) {
			f.saveCatalogue(name, now)
		}
	}
	return body, err
}

// saveCatalogue caches a large schema or model file header. It evicts the oldest files, so that at
// most maxCatalogues remain.
func (f *Fetcher) saveCatalogue(name string, body []byte) {
	disk := f.catalogues()
	var files []os.FileInfo
	for _, e := range disk.Files() {
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var newest []string
	for _, file := range files[:min(len(files), maxCatalogues-1)] {
		newest = append(newest, file.Name())
	}
	disk.KeepOnly(newest...)
	disk.Write(name, 0, body)
}
