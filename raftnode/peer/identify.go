package peer

import (
	"context"
	"net"
	"time"
)

// Identify returns the identity that the node at addr presents in its handshake. It needs no listener, and uses only
// Security, Self and Dial of the options. A node responds even if it then rejects the connection, so the result is not
// authenticated by a shared secret. Use it only as a reason not to act.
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
	conn, err := o.Security.secureDialed(raw)
	if err != nil {
		return Party{}, err
	}
	if _, err := writeGreeting(conn, []byte{byte(KindControl), networkVersion}, &Hello{Party: o.Self()}); err != nil {
		return Party{}, err
	}
	var other helloResponse
	_, err = readHelloResponse(conn, &other)
	return other.Party, err
}
