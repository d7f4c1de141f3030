package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// An httpSession makes the requests of Patroni (patroni/dcs/etcd3.py and etcd.py).
type httpSession struct {
	conn    *connection
	request Request
}

func (s httpSession) read(_ context.Context, token string) error {
	r := rangeRequest(s.request)
	body, err := s.post("/v3/kv/range", token, struct {
		Key          []byte `json:"key"`
		RangeEnd     []byte `json:"range_end,omitempty"`
		Serializable bool   `json:"serializable"`
		CountOnly    bool   `json:"count_only"`
	}{r.Key, r.RangeEnd, r.Serializable, r.CountOnly})
	var reply struct {
		Header struct {
			Cluster uint64 `json:"cluster_id,string"`
			Member  uint64 `json:"member_id,string"`
		}
	}
	if json.Unmarshal(body, &reply) == nil {
		s.conn.origin = Origin(reply.Header)
	}
	return err
}

// A memberListError is etcd's denial of the member list.
type memberListError struct{ error }

func (s httpSession) listMembers(token string) error {
	_, err := s.post("/v3/cluster/member/list", token, struct{}{})
	if deniesAccess(err) {
		return memberListError{err}
	}
	return err
}

func (s httpSession) login(context.Context) (string, error) {
	body, err := s.post("/v3/auth/authenticate", "", map[string]string{"name": s.request.User, "password": s.request.Password})
	if err != nil {
		return "", err
	}
	var reply struct{ Token string }
	err = json.Unmarshal(body, &reply)
	return reply.Token, err
}

// readV2 reads the member list, which shows that the API is served, and then the client's key.
func (s httpSession) readV2() error {
	get := func(page string) error {
		r, err := http.NewRequest(http.MethodGet, s.url(page), nil)
		if err != nil {
			return err
		}
		if s.request.LogsIn() {
			r.SetBasicAuth(s.request.User, s.request.Password)
		}
		_, err = s.do(r)
		return err
	}
	if err := get("/v2/machines"); err != nil {
		return err
	}
	err := get("/v2/keys" + s.request.Reads)
	if response, ok := errors.AsType[*httpError](err); ok && response.status == http.StatusNotFound {
		return nil // the key does not exist yet
	}
	return err
}

func (s httpSession) url(page string) string {
	return strings.TrimSuffix(s.request.URL, "/") + (&url.URL{Path: page}).EscapedPath()
}

func (s httpSession) post(page, token string, body any) ([]byte, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequest(http.MethodPost, s.url(page), bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	if token != "" {
		r.Header.Set("Authorization", token)
	}
	return s.do(r)
}

// do returns the body of a successful response.
func (s httpSession) do(r *http.Request) ([]byte, error) {
	const maxBody, maxReason = 1 << 20, 200
	defer s.conn.limit(s.conn.timeout)()
	if err := r.Write(s.conn); err != nil {
		return nil, s.conn.explain(err)
	}
	response, err := http.ReadResponse(s.conn.reader, r)
	if err != nil {
		return nil, s.conn.explain(err)
	}
	defer response.Body.Close()
	if id, err := strconv.ParseUint(response.Header.Get("X-Etcd-Cluster-Id"), 16, 64); err == nil { // only the v2 API has it
		s.conn.origin.Cluster = id
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	if err != nil || response.StatusCode == http.StatusOK {
		return body, err
	}
	var reply struct{ Message string }
	if json.Unmarshal(body, &reply) != nil || reply.Message == "" {
		reply.Message = strings.TrimSpace(string(body))
	}
	if isEtcdMessage(reply.Message) {
		return nil, etcdError(reply.Message)
	}
	return nil, &httpError{s.request.API, response.StatusCode, reply.Message[:min(len(reply.Message), maxReason)]}
}
