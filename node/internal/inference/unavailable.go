package inference

import (
	"errors"
	"net/http"

	"choir.example/internal/data/unavailable"
	"choir.example/node/store"
)

// handleUnavailable handles GET and POST /v2/tables/NAME/unavailable. Both reply with the list.
func (s *Server) handleUnavailable(w http.ResponseWriter, r *http.Request) {
	if !s.authorizes(r) {
		s.fail(w, r, newRequestError(failedToken, errToken))
		return
	}
	var change unavailable.Change
	var list *unavailable.List
	table, err := s.deps.tableByName(r.PathValue("table"))
	if err == nil && r.Method == http.MethodPost {
		err = s.readBody(w, r, func(body []byte) error {
			return newRequestError(failedBody, decodeStrict(body, &change, unavailable.MaxChange))
		})
	}
	if err == nil {
		list, err = table.ChangeUnavailable(r.Context(), change)
	}
	switch {
	case err == nil:
		Reply(w, http.StatusOK, list)
	case errors.As(err, new(*requestError)):
		s.fail(w, r, err)
	case errors.Is(err, store.ErrNoTable):
		ReplyError(w, http.StatusNotFound, err)
	case errors.Is(err, unavailable.ErrInvalid):
		ReplyError(w, http.StatusBadRequest, err)
	default:
		ReplyError(w, http.StatusServiceUnavailable, err)
	}
}

// unavailableItems returns the items that a release must not recommend, or nil if there are none.
func (s *Server) unavailableItems(m *release) (*unavailable.List, error) {
	// A model that needs no histories must not fail because its table cannot be opened.
	table, _ := s.deps.table(m.model.Schema)
	if table == nil || m.predictor.Catalogue() == nil {
		return nil, nil
	}
	list, err := table.Unavailable()
	if err != nil || len(list.Items) == 0 {
		return nil, err
	}
	return list, nil
}
