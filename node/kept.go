package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/shadow"
	"choir.example/internal/platform/diskspace"
	"choir.example/node/internal/partial"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A node keeps what it has fetched for a job until the job ends: the model that it last trained
// from with what came along, and the candidates of the last evaluation. Files are named by their
// blob ids. One that is damaged, or had no room, is fetched again.

// Directories of a job's kept blobs, and the file that names the model last trained from.
const (
	keptTraining   = "training"
	keptCandidates = "candidates"
	baseFile       = "base"
)

func (n *Node) keptDir() string { return filepath.Join(n.cfg.Dir, "kept") }

// kept returns one directory of a job's kept blobs.
func (n *Node) kept(job, part string) partial.Dir {
	return partial.In(filepath.Join(n.keptDir(), jobFile(job), part), n.box)
}

// keptFor returns the directory for a task's blobs.
func (n *Node) keptFor(t *choirv1.Task) partial.Dir {
	if len(t.Candidates) > 0 {
		return n.kept(t.Key.GetJob(), keptCandidates)
	}
	return n.kept(t.Key.GetJob(), keptTraining)
}

// keptJobs returns the names of the jobs with kept blobs.
func (n *Node) keptJobs() (jobs []string) {
	entries, _ := os.ReadDir(n.keptDir())
	for _, e := range entries {
		if name, err := hex.DecodeString(e.Name()); err == nil && utf8.Valid(name) {
			jobs = append(jobs, string(name))
		}
	}
	return jobs
}

// findKept returns a blob that any job has kept, and its directory. body is nil if there is none.
func (n *Node) findKept(id []byte) (body []byte, in partial.Dir) {
	for _, job := range n.keptJobs() {
		for _, part := range []string{keptTraining, keptCandidates} {
			in = n.kept(job, part)
			if body, _ = in.Peek(hex.EncodeToString(id)); body != nil && transport.HasID(body, id) {
				return body, in
			}
		}
	}
	return nil, partial.Dir{}
}

// forgetKept removes the blobs of jobs that have ended. While the node has a release to take it
// waits, because that is usually one of the candidates.
func (n *Node) forgetKept(jobs []string) {
	offered, _ := n.offers.list()
	if n.server != nil && slices.ContainsFunc(offered, func(o offer) bool { return o.queued }) {
		return
	}
	for _, job := range jobs {
		_ = os.RemoveAll(filepath.Join(n.keptDir(), jobFile(job))) // the next poll names it again
	}
}

// noteBase records the model that a task trains from: its id, and how many bytes at its end no
// round changes.
func (n *Node) noteBase(t *choirv1.Task, file []byte) {
	frozen := 0
	if job := n.trainer.lastJob; job != nil {
		frozen = shadow.Frozen(file, job.Network)
	}
	n.keptFor(t).Write(baseFile, 0, binary.AppendUvarint(slices.Clone(t.Model), uint64(frozen)))
}

// base returns what noteBase last recorded for a job. id is nil if there is nothing.
func (n *Node) base(job string) (id []byte, frozen uint64) {
	b, _ := n.kept(job, keptTraining).Peek(baseFile)
	if len(b) <= 32 {
		return nil, 0
	}
	frozen, _ = binary.Uvarint(b[32:])
	return b[:32], frozen
}

// baseOf returns the id of the model from which differences may lead to a task's, nil if there is
// none.
func (n *Node) baseOf(t *choirv1.Task) (id []byte) {
	if t.Shadowed {
		id, _ = n.base(t.Key.GetJob())
	}
	return id
}

// frozenTensors returns the bytes that all models of a job end with, as far as the node knows.
func (n *Node) frozenTensors(job string) []byte {
	id, frozen := n.base(job)
	if frozen == 0 {
		return nil
	}
	file, _ := n.findKept(id)
	return file[uint64(len(file))-min(frozen, uint64(len(file))):]
}

// fetchKept returns a blob of a task: from the disk, by differences, or whole. It then keeps the
// blob in place of older ones.
func (n *Node) fetchKept(ctx context.Context, t *choirv1.Task, id []byte) (body []byte, err error) {
	body, from := n.findKept(id)
	isModel := bytes.Equal(id, t.Model)
	if body == nil && isModel {
		body = n.catchUp(ctx, t)
	}
	if body == nil {
		body = n.servedFile(t, id)
	}
	if body == nil {
		d := n.downloadForTask(id)
		if isModel || len(t.Candidates) > 0 {
			d.Tail = n.frozenTensors(t.Key.GetJob())
		}
		if body, err = n.fetchWhole(ctx, d); err != nil {
			return nil, err
		}
		if d.IsOnDisk() {
			from = d.Disk
		}
	}
	to := n.keptFor(t)
	if isModel || len(t.Candidates) > 0 {
		to.KeepOnly(transfersOf(t)...)
	}
	// twice the size leaves room for the update
	if diskspace.Check(n.cfg.Dir, 2*uint64(len(body))) == nil && to != from {
		to.Take(hex.EncodeToString(id), body, from)
	}
	// checked last, because a recall may come during the download
	if o := n.recalling("", 0, [32]byte(id)); o != nil {
		return nil, errors.Join(n.checkNotRecalled(o.Model, o.Version), n.destroyCopies(o))
	}
	if isModel {
		n.noteBase(t, body)
	}
	return body, nil
}

// catchUp makes a task's model from the one that the node trained from before. It returns nil if
// the model must be fetched whole.
func (n *Node) catchUp(ctx context.Context, t *choirv1.Task) []byte {
	base := n.baseOf(t)
	if len(base) != len(t.Model) {
		return nil
	}
	file, _ := n.findKept(base)
	if file == nil {
		return nil
	}
	d := n.downloadForTask(t.Model)
	d.Base = base
	chain, err := n.client.Fetch(ctx, d)
	if ctx.Err() != nil || err == nil && len(chain) == 0 {
		return nil
	}
	d.Disk.Remove(d.File())
	if err == nil {
		err = shadow.Apply(file, chain)
	}
	if err == nil && !transport.HasID(file, t.Model) {
		err = errors.New("they give another model than the task names")
	}
	if err != nil {
		n.deps.Log.Warn("differences not used; fetching the whole model", "job", t.Key.GetJob(),
			"round", t.Key.GetRound(), "error", err)
		return nil
	}
	return file
}

// servedFile returns a blob if it is the release that the node has saved. A node whose
// rows are protected does not tell which release that is.
func (n *Node) servedFile(t *choirv1.Task, id []byte) []byte {
	if len(id) != 32 || n.trainer.hidesRows() {
		return nil
	}
	body, _ := n.savedModel(t.Job.GetModel(), &audit.Variant{Name: n.cfg.Variant, Blob: [32]byte(id)})
	return body
}

// A schema that lists a catalogue has megabytes. Tasks name it as a blob, and the header of each
// round's model repeats it. A node keeps both on disk, so that it fetches them once for a job.

// maxCatalogues is the number of files that a node keeps, two for a job.
const maxCatalogues = 16

// catalogues returns the directory of these files.
func (n *Node) catalogues() partial.Dir { return n.partials.Sub("catalogues") }

// withSchema returns a task whose job has its whole schema.
func (n *Node) withSchema(ctx context.Context, t *choirv1.Task) (*choirv1.Task, error) {
	n.outlined = nil
	if !jobspec.IsOutline(t.Job) {
		return t, nil
	}
	name := hex.EncodeToString(t.Job.SchemaBlob)
	schema := n.catalogues().Read(name)
	if !transport.HasID(schema, t.Job.SchemaBlob) {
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
func (n *Node) fetchAfterHeader(ctx context.Context, t *choirv1.Task, d *transport.Download) ([]byte, error) {
	name := fmt.Sprintf("header-%x", sha256.Sum256(append([]byte(t.Job.Name), t.Statistics...)))
	header, file := n.catalogues().Read(name), hex.EncodeToString(d.ID)
	if len(d.Disk.Read(file)) < len(header) {
		d.Disk.Write(file, 0, header)
	}
	body, err := n.client.Fetch(ctx, d)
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
	for _, e := range disk.Files() {
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var newest []string
	for _, f := range files[:min(len(files), maxCatalogues-1)] {
		newest = append(newest, f.Name())
	}
	disk.KeepOnly(newest...)
	disk.Write(name, 0, body)
}
