package conformance;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.requests.ResponseHeader;

/** Sends the harness's own requests. An admin client would choose the broker itself, and add threads that tests take for leaks. */
final class Wire {
    private static final int TIMEOUT_MS = 60_000;

    private Wire() {}

    static <T extends ApiMessage> T call(int port, ApiMessage request, int version, T response) {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(TIMEOUT_MS);
            // A library that gives no name may be told one leader for all partitions. The harness must see what Java's clients see.
            var library = new ApiVersionsRequestData().setClientSoftwareName("apache-kafka-java").setClientSoftwareVersion("4.4.0");
            call(socket, library, 3, new ApiVersionsResponseData());
            return call(socket, request, version, response);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Fills in the response and returns it. Its broker ids are cpnode's own. */
    static <T extends ApiMessage> T call(Socket socket, ApiMessage request, int version, T response) throws IOException {
        ApiKeys key = ApiKeys.forId(request.apiKey());
        RequestHeader header = new RequestHeader(key, (short) version, "conformance", 1);
        ByteBuffer body = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        socket.getOutputStream().write(ByteBuffer.allocate(Integer.BYTES + body.remaining()).putInt(body.remaining()).put(body).array());

        DataInputStream in = new DataInputStream(socket.getInputStream());
        byte[] bytes = new byte[in.readInt()];
        in.readFully(bytes);
        ByteBuffer buffer = ByteBuffer.wrap(bytes);
        ResponseHeader.parse(buffer, key.responseHeaderVersion((short) version));
        response.read(new ByteBufferAccessor(buffer), (short) version);
        return response;
    }

    static void check(short errorCode, String message) {
        if (errorCode != Errors.NONE.code()) {
            throw Errors.forCode(errorCode).exception(message);
        }
    }
}
