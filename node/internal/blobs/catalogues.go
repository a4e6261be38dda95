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

// catalogues returns the directory that caches large schemas and model headers. A schema that lists
// an item catalogue can be megabytes in size. Tasks refer to it as a blob, and the header of each
// round's model repeats it. Caching both means that they are downloaded once per job.

func (f *Fetcher) catalogues() partial.Dir { return f.Cache.resumable.Sub("catalogues") }

// withSchema returns a copy of the task in which the job's full schema is filled in from its blob.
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

// maxCatalogues is the maximum number of files in the catalogues directory. Each job uses two.
const maxCatalogues = 16

// fetchAfterHeader downloads a task's model, reusing the cached header of the job's previous model
// as the start of the file. If the header has changed, the download starts from scratch.
func (f *Fetcher) fetchAfterHeader(
	ctx context.Context, t *choirv1.Task, d *transport.Download,
) ([]byte, error) {
	name := fmt.Sprintf("header-%x", sha256.Sum256(append([]byte(t.Job.Name), t.Statistics...)))
	header, file := f.catalogues().Read(name), hex.EncodeToString(d.ID)
	if len(d.Disk.Read(file)) < len(header) {
		d.Disk.Write(file, 0, header)
	}
	body, err := f.Client.Fetch(ctx, d)
	if len(body) >= 8 { // a safetensors file begins with the length of its header
		now := body[:min(binary.LittleEndian.Uint64(body), uint64(len(body)))]
		if !bytes.Equal(now, header) {
			f.saveCatalogue(name, now)
		}
	}
	return body, err
}

// saveCatalogue saves a file in the catalogues directory and evicts the oldest files beyond
// maxCatalogues.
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
