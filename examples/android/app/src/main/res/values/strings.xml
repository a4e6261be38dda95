<?xml version="1.0" encoding="utf-8"?>
<resources>
    <string name="token_url" translatable="false">https://shop.example/choir/token</string>

    <string name="app_name">Shop</string>
    <string name="featured">Featured: %s</string>
    <string name="recommended">For you: %s</string>
    <string name="buy">Buy</string>
    <string name="share">Help to improve recommendations</string>
    <!-- This text must match the privacy setting in job.yaml. -->
    <string name="consent">While it charges on an unmetered network, this phone will tell the shop
        which products you have bought, also in the past, about how often and how recently, and how
        well the recommendations fit. It uses a random name, but the shop could link that name to
        you. You can stop at any time.</string>
    <string name="agree">Agree</string>
    <string name="decline">No, thanks</string>
    <string name="erase">Erase my purchases</string>
    <string name="erase_question">Erase your purchases from this phone? This does not take back what
        the phone has already sent.</string>
    <string name="key_lost">This phone cannot unlock your purchases. If that persists, erase them
        to start again.</string>
    <string name="failed">That did not work: %s</string>
</resources>
