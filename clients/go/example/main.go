// A client for nodes that answer the lines `GET key` and `SET key value` with `OK value`.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"testimony"
)

func main() {
	testimony.Serve(testimony.Functions{
		"read": func(ctx context.Context, call testimony.Call) (any, error) {
			return ask(ctx, call.Address(), "GET", call.Key)
		},
		"write": func(ctx context.Context, call testimony.Call) (any, error) {
			return ask(ctx, call.Address(), "SET", call.Key, call.Value)
		},
	})
}

func ask(ctx context.Context, address string, words ...any) (string, error) {
	node, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return "", fmt.Errorf("%w: no connection", testimony.ErrElsewhere)
	}
	defer node.Close()
	deadline, _ := ctx.Deadline()
	node.SetDeadline(deadline)
	fmt.Fprintln(node, words...)
	answer, err := bufio.NewReader(node).ReadString('\n')
	if err != nil || !strings.HasPrefix(answer, "OK ") {
		return "", errors.New("no OK")
	}
	return strings.TrimSpace(answer[3:]), nil
}
