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
	"choir.example/internal/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// unmaskReply holds the secret shares that a node reveals so that the coordinators can unmask a
// round's sum. Once the node has confirmed the survivors, this is the only state that it keeps for
// the round.
//
// The node receives two secret shares from each sharer. It must never reveal both, because together
// they help to unmask that sharer's individual update. The reply contains only one share of each
// pair, so not even a restart can make the node reveal both.
type unmaskReply struct {
	key      *choirv1.RoundKey
	sum      sumID
	model    []byte   // blob id of the model; set in training rounds
	to       []string // coordinators' keys to which the shares are encrypted
	prepared *secagg.Prepared
}

// sumOf returns the sumID under which a group's sum is recorded. The id's `content` field
// identifies the values that are summed. The node never helps to unmask two sums with the same
// `content` but different survivors.
//
// In a job with fixed sets, all sums of evaluations and statistics share one `content`.
//
// In a recurring job without fixed sets, `content` includes the round number. Without that number,
// two runs that evaluate the same model would share a `content`. The node would then refuse the
// second sum if even one node were absent, which could end the job.
func (r *Records) sumOf(work *Work, survivors []ed25519.PublicKey) sumID {
	t, d := work.Task, work.Declared
	switch {
	case d.MayUnmaskAgain(t.Kind):
		return repeatableSum()
	case d.FixedGroups || work.Grouping > 0 && d.WholeGroups(t.Kind, t.Key.Round):
		return r.identify(work, metricsSumID(work.Grouping), survivors)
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
	return r.identify(work, sha256.Sum256(w.Buf), survivors)
}

// encode serialises the reply. The result is secret.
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

// saveReply saves the secret shares that the node will reveal to unmask a sum. It returns an error
// if the node has already helped to unmask one of the following:
//
//   - This round, or a later one.
//   - A sum of the same values over a different set of nodes.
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

// eraseReply destroys a job's saved unmask reply, if there is one.
func (r *Records) eraseReply(job string) error { return shred.File(r.path(job, replyFile)) }

// replies returns the unmaskReply values that are saved on disk. It destroys any damaged file and
// reports it in the error. The loss of such a file affects at most the round that it was for.
func (r *Records) replies() (all []*unmaskReply, damage error) {
	// The error can be ignored, because OpenRecords has already checked that the directory is
	// readable or absent.
	entries, _ := os.ReadDir(r.dir)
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
