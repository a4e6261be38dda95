package masking

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/platform/shred"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// unmaskReply is all that a node keeps of a round once it has confirmed the survivors. It has one
// share for each sharer, so no restart can make the node give the other.
type unmaskReply struct {
	key      *choirv1.RoundKey
	sum      sumID
	model    []byte   // blob id, of a training round
	to       []string // recipients of the shares
	prepared *secagg.Prepared
}

// sumOf says what a group's sum is of. With fixed sets all sums of a job's figures count as the
// same. Otherwise each run of a recurring job counts anew, as a new job would: if its model had not
// changed, one absent node would end the job.
func sumOf(work *Work, survivors []ed25519.PublicKey) sumID {
	t, d := work.Task, work.Declared
	switch {
	case d.FixedGroups || work.Grouping > 0 && d.WholeGroups(t.Kind, t.Key.Round):
		return sumID{metricsSumID(work.Grouping), digestOf(survivors)}
	case !d.Repeats(t.Kind, t.Key.Round):
		return sumID{}
	}
	var w canon.Writer
	w.Int(int64(t.Kind))
	if t.Job.EveryMs > 0 {
		w.Uint(t.Key.Round)
	}
	for _, id := range append([][]byte{t.Model, t.Statistics}, t.Candidates...) {
		w.Bytes(id)
	}
	return sumID{sha256.Sum256(w.Buf), digestOf(survivors)}
}

// encode returns secret bytes.
func (a *unmaskReply) encode() []byte {
	var w canon.Writer
	w.String(a.key.Job)
	w.Uint(a.key.Round)
	w.Uint(uint64(a.key.Attempt))
	a.sum.write(&w)
	w.Bytes(a.model)
	w.Uint(uint64(len(a.to)))
	for _, recipient := range a.to {
		w.String(recipient)
	}
	prepared := a.prepared.Encode()
	defer clear(prepared)
	w.Bytes(prepared)
	return w.Buf
}

func decodeReply(b []byte) (a *unmaskReply, err error) {
	r := canon.NewReader(b)
	a = &unmaskReply{key: &choirv1.RoundKey{Job: r.String(), Round: r.Uint(),
		Attempt: uint32(r.Uint())}}
	a.sum, a.model, a.to = readSum(r), r.Bytes(), make([]string, r.Len(1))
	for i := range a.to {
		a.to[i] = r.String()
	}
	prepared := r.Bytes()
	if err = r.Close(); err == nil {
		a.prepared, err = secagg.DecodePrepared(prepared)
	}
	return a, err
}

// saveReply saves an answer, unless the node must not unmask that sum.
func (r *Records) saveReply(a *unmaskReply) error {
	u, err := r.history(a.key.Job)
	if err == nil {
		err = u.allows(a.key.Round, a.sum)
	}
	if err != nil {
		return err
	}
	body := a.encode()
	defer clear(body)
	return r.save(r.path(a.key.Job, replyFile), body)
}

// eraseReply destroys a job's answer, if there is one.
func (r *Records) eraseReply(job string) error { return shred.File(r.path(job, replyFile)) }

// replies returns the saved answers. It destroys damaged ones, which costs at most their rounds,
// and reports them in the error.
func (r *Records) replies() (all []*unmaskReply, damage error) {
	entries, _ := os.ReadDir(r.dir) // OpenRecords has read it
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), replyFile) {
			continue
		}
		path := filepath.Join(r.dir, e.Name())
		body, err := r.load(path)
		var a *unmaskReply
		if err == nil {
			a, err = decodeReply(body)
		}
		if err != nil {
			damage = errors.Join(damage, fmt.Errorf("%s: %w", path, err), shred.File(path))
			continue
		}
		all = append(all, a)
	}
	return all, damage
}
