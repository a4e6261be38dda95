package coordinator

import "sort"

// pageRequest is a request for one page of a list.
type pageRequest interface {
	GetPageSize() uint32
	GetPageToken() string
}

// paginate returns the requested page of a list, and a token for the next page. The token is the
// key of the page's last element, so the list may safely change between pages. The list must be
// sorted by ascending key.
func paginate[T any](all []T, key func(T) string, req pageRequest) (part []T, next string) {
	after := req.GetPageToken()
	part = all[sort.Search(len(all), func(i int) bool { return key(all[i]) > after }):]
	size := int(req.GetPageSize())
	if size == 0 || len(part) <= size {
		return part, ""
	}
	return part[:size], key(part[size-1])
}

// nameKey is the pagination key function for a list of names.
func nameKey(name string) string { return name }
