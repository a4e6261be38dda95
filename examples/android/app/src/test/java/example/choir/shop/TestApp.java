package example.choir.shop;

import java.security.Key;
import javax.crypto.spec.SecretKeySpec;

/** The app with a local shop server, and a software key because Robolectric has no Keystore. */
public final class TestApp extends ShopApp {
  ShopServer server;
  Key wrappingKey = new SecretKeySpec(new byte[32], "AES");

  @Override
  Key wrappingKey() {
    return wrappingKey;
  }

  @Override
  ShopServer server() {
    return server;
  }
}
