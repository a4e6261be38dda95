package cluster

import "github.com/hashicorp/raft"

// maxAppendBytes is the most entry data in one message. A line of half a megabit per second carries
// it within raft's timeout of ten seconds. A larger entry travels alone.
const maxAppendBytes = 512 << 10

// raftTransport limits messages by bytes, while raft only counts entries of up to 64 KiB each. It
// shortens raft's request, and raft continues after the last entry that was sent.
type raftTransport struct {
	*raft.NetworkTransport
	acks *acks // sees all heartbeats, because raft never pipelines them
}

// AppendEntries sends the first entries of a request.
func (t raftTransport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	req.Entries = firstEntries(req.Entries)
	return t.acks.send(t.NetworkTransport, id, to, req, resp)
}

// AppendEntriesPipeline sends requests without waiting for earlier answers.
func (t raftTransport) AppendEntriesPipeline(
	id raft.ServerID, to raft.ServerAddress,
) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	return raftPipeline{p}, nil
}

type raftPipeline struct{ raft.AppendPipeline }

// AppendEntries sends the first entries of a request.
func (p raftPipeline) AppendEntries(
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	req.Entries = firstEntries(req.Entries)
	return p.AppendPipeline.AppendEntries(req, resp)
}

func firstEntries(all []*raft.Log) []*raft.Log {
	size := 0
	for i, l := range all {
		if size += len(l.Data); size > maxAppendBytes && i > 0 {
			return all[:i]
		}
	}
	return all
}
