package cluster

import "github.com/hashicorp/raft"

// maxAppendBytes is the maximum total size of the log entries in one message. A 0.5 Mbit/s
// connection can transfer this much within Raft's 10-second timeout. A larger entry is sent in a
// message of its own.
const maxAppendBytes = 512 << 10

// raftTransport limits the size of AppendEntries messages in bytes. The raft library limits only
// the number of entries, and each entry can be up to 64 KiB. The transport truncates the request,
// and Raft continues after the last entry that was sent.
type raftTransport struct {
	*raft.NetworkTransport
	acks *acks // sees all heartbeat responses, since Raft never sends heartbeats in a pipeline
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
