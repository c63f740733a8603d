package peer

import (
	"context"
	"net"
	"time"
)

// Identify returns what the node at addr says of itself in its handshake, without a listener of its own. It uses the
// Security, Self and Dial of the options. A node responds even if it then refuses the connection, so the response is not
// authenticated by a shared secret: it may only be a reason not to act.
func Identify(ctx context.Context, addr string, o Options) (Party, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	raw, err := o.Dial(ctx, addr)
	if err != nil {
		return Party{}, err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })()
	conn, err := o.Security.client(raw)
	if err != nil {
		return Party{}, err
	}
	if _, err := writeGreeting(conn, []byte{byte(KindControl), networkVersion}, &Hello{Party: o.Self()}); err != nil {
		return Party{}, err
	}
	var other answer
	_, err = readAnswer(conn, &other)
	return other.Party, err
}
