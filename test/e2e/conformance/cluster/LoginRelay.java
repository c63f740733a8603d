package conformance;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslAuthenticateResponseData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.message.SaslHandshakeResponseData;

/**
 * Logs each connection in as one user, and then copies its bytes unchanged. Kafka's tests of ACLs connect without SASL, and give
 * the broker a Java class that names a principal for each listener. cpnode applies ACLs only to clients that have logged in.
 */
final class LoginRelay {
    static final String PASSWORD = "the password of relayed users";

    private final ServerSocket listener;
    private final int brokerPort;
    private final String user;
    private final Queue<Socket> sockets = new ConcurrentLinkedQueue<>();
    private final Queue<Thread> threads = new ConcurrentLinkedQueue<>();
    private final Thread acceptor = new Thread(this::accept, "login-relay");

    /** Port 0 lets the kernel choose. */
    LoginRelay(int port, int brokerPort, String user) throws IOException {
        this.listener = new ServerSocket(port, 128, InetAddress.getLoopbackAddress());
        this.brokerPort = brokerPort;
        this.user = user;
        acceptor.start();
    }

    int port() {
        return listener.getLocalPort();
    }

    /** Waits for all threads, since the tests look for leaked ones. Call it after the broker has ended, which ends any login. */
    void close() throws IOException, InterruptedException {
        listener.close();
        acceptor.join();
        for (Socket socket : sockets) {
            socket.close();
        }
        for (Thread thread = threads.poll(); thread != null; thread = threads.poll()) {
            thread.join();
        }
    }

    private void accept() {
        try {
            while (true) {
                Socket client = listener.accept();
                sockets.add(client);
                spawn(() -> serve(client));
            }
        } catch (IOException e) {
            // The listener was closed.
        }
    }

    private void serve(Socket client) {
        try (client; Socket broker = new Socket(InetAddress.getLoopbackAddress(), brokerPort)) {
            client.setTcpNoDelay(true);
            broker.setTcpNoDelay(true);
            logIn(broker);
            spawn(() -> copyRequests(client, broker));
            broker.getInputStream().transferTo(client.getOutputStream());
        } catch (IOException e) {
            // The client sees a closed connection, as it would without the relay.
        }
    }

    private static void copyRequests(Socket client, Socket broker) {
        try (broker) {
            client.getInputStream().transferTo(broker.getOutputStream());
        } catch (IOException e) {
            // Closing the broker's side also ends the copy of the responses.
        }
    }

    private void logIn(Socket broker) throws IOException {
        Wire.call(broker, new SaslHandshakeRequestData().setMechanism("PLAIN"), 1, new SaslHandshakeResponseData());
        byte[] login = ("\0" + user + "\0" + PASSWORD).getBytes(StandardCharsets.UTF_8);
        var response = Wire.call(broker, new SaslAuthenticateRequestData().setAuthBytes(login), 2, new SaslAuthenticateResponseData());
        Wire.check(response.errorCode(), response.errorMessage());
    }

    private void spawn(Runnable task) {
        Thread thread = new Thread(task, "login-relay");
        threads.add(thread);
        thread.start();
    }
}
