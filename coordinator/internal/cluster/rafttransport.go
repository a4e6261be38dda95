package cluster

import "github.com/hashicorp/raft"

// maxAppendBytes is the maximum total size of the log entries in one message. A 0.5 Mbit/s
// connection can transfer this much within Raft's 10-second timeout. A larger entry is sent in a
// message of its own.
const maxAppendBytes = 512 << 10

// raftTransport limits the size in bytes of the messages that replicate log entries
// (AppendEntries). The raft library limits only the number of entries, and each entry can be up to
// 64 KiB. The transport drops the entries that do not fit, and Raft sends them in a later message.
type raftTransport struct {
	*raft.NetworkTransport
	// acks records which messages the peers have acknowledged. Pipelined messages are not tracked.
	// This does not affect heartbeats, which Raft never sends through a pipeline.
	acks *acks
}

// AppendEntries sends as many of the request's entries as fit in maxAppendBytes.
func (t raftTransport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	req.Entries = firstEntries(req.Entries)
	return t.acks.send(t.NetworkTransport, id, to, req, resp)
}

// AppendEntriesPipeline returns a pipeline that sends requests without waiting for earlier
// responses.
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

// AppendEntries sends as many of the request's entries as fit in maxAppendBytes.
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
