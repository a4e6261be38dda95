package coordinator

import "sort"

// pageRequest is a request for a part of a list.
type pageRequest interface {
	GetPageSize() uint32
	GetPageToken() string
}

// paginate returns the part of a list that a request asks for, and a token for the next part. The
// token is the key of the last element, so the list may change between two pages. Keys must ascend.
func paginate[T any](all []T, key func(T) string, req pageRequest) (part []T, next string) {
	after := req.GetPageToken()
	part = all[sort.Search(len(all), func(i int) bool { return key(all[i]) > after }):]
	size := int(req.GetPageSize())
	if size == 0 || len(part) <= size {
		return part, ""
	}
	return part[:size], key(part[size-1])
}

// nameKey is the key of a list of names.
func nameKey(name string) string { return name }
