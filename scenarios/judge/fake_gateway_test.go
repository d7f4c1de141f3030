package judge

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// serveGateway answers the node's HTTP requests, and returns a listener for its other connections.
func (n *node) serveGateway() net.Listener {
	others := &sniffingListener{Listener: n.listener, onHTTP: n.answerHTTP, accepted: make(chan net.Conn), closed: make(chan struct{})}
	go func() {
		defer close(others.closed)
		for conn, err := n.listener.Accept(); err == nil; conn, err = n.listener.Accept() {
			go others.sort(conn)
		}
	}()
	return others
}

type sniffingListener struct {
	net.Listener
	onHTTP   func(*http.Request) (status int, body string)
	accepted chan net.Conn
	closed   chan struct{}
}

func (l *sniffingListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

func (l *sniffingListener) sort(conn net.Conn) {
	reader := bufio.NewReader(conn)
	if first, _ := reader.Peek(4); string(first) != http.MethodPost {
		select {
		case l.accepted <- bufferedConn{conn, reader}:
		case <-l.closed:
		}
		return
	}
	defer conn.Close()
	if request, err := http.ReadRequest(reader); err == nil {
		code, body := l.onHTTP(request)
		fmt.Fprintf(conn, "HTTP/1.0 %d X\r\n\r\n%s", code, body)
	}
}

func (n *node) answerHTTP(request *http.Request) (code int, body string) {
	n.lab.mu.Lock()
	defer n.lab.mu.Unlock()
	var login struct{ Name string }
	_ = json.NewDecoder(request.Body).Decode(&login) // other requests have no name
	token := metadata.Pairs(rpctypes.TokenFieldNameGRPC, request.Header.Get("Authorization"))
	method := map[string]string{"range": "Range", "txn": "Txn", "authenticate": "Authenticate"}[path.Base(request.URL.Path)]
	err := n.rejection(metadata.NewIncomingContext(request.Context(), token), method)
	if err == nil && method == "Authenticate" {
		_, err = n.lab.logIn(login.Name)
	}
	if err != nil {
		return http.StatusBadRequest, status.Convert(err).Message()
	}
	members, _ := json.Marshal(n.lab.list)
	return http.StatusOK, fmt.Sprintf(`{"token": %q, "members": %s}`, login.Name, members)
}
