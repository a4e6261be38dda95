package blobs

import "slices"

const (
	cacheBytes = 48 << 20 // maximum total size of the cached blobs
	// cacheBlobs is the maximum number of cached blobs. It is large enough for all variants of one
	// release.
	cacheBlobs = 6
	// cacheSeenIDs is the maximum number of IDs that the cache remembers for blobs that were read
	// only once. The cache needs these IDs because it stores a blob only on its second read.
	cacheSeenIDs = 64
)

// blobCache is an LRU cache that stores a blob only on its second read. Models are therefore
// cached, because many nodes download them. Batches of updates are not, because they are read only
// once. The zero value is an empty cache. A blobCache is not safe for concurrent use.
type blobCache struct {
	seen [][32]byte   // ids of blobs that were read once, oldest first
	kept []cachedBlob // the cached blobs, least recently used first
}

type cachedBlob struct {
	id   [32]byte
	body []byte
}

func (m *blobCache) get(id [32]byte) ([]byte, bool) {
	i := slices.IndexFunc(m.kept, func(k cachedBlob) bool { return k.id == id })
	if i < 0 {
		return nil, false
	}
	k := m.kept[i]
	m.kept = append(slices.Delete(m.kept, i, i+1), k)
	return k.body, true
}

// add records that a blob was read, and caches the blob if this is its second read.
func (m *blobCache) add(id [32]byte, body []byte) {
	i := slices.Index(m.seen, id)
	if i < 0 {
		if m.seen = append(m.seen, id); len(m.seen) > cacheSeenIDs {
			m.seen = slices.Delete(m.seen, 0, 1)
		}
		return
	}
	m.seen = slices.Delete(m.seen, i, i+1)
	m.keep(id, body)
}

// keep caches a blob and evicts the least recently used blobs until the cache is within its limits.
func (m *blobCache) keep(id [32]byte, body []byte) {
	if len(body) > cacheBytes {
		return
	}
	m.kept = append(m.kept, cachedBlob{id, body})
	total := 0
	for _, k := range m.kept {
		total += len(k.body)
	}
	for total > cacheBytes || len(m.kept) > cacheBlobs {
		total -= len(m.kept[0].body)
		m.kept = slices.Delete(m.kept, 0, 1)
	}
}
