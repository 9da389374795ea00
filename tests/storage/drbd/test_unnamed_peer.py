from fenceline.storage.drbd.watch import DrbdState


def test_a_line_of_drbd_8_without_the_peer_s_name_is_about_its_only_peer():
    state = DrbdState({"r": 0})
    state.feed("exists connection name:r connection:StandAlone role:Unknown")
    state.feed("change connection name:r conn-name:peer connection:Connected role:Secondary")
    assert dict(state.snapshot())["drbd.connection"]["connection"] == "Connected"
    state.feed("change connection name:r connection:StandAlone")
    assert dict(state.snapshot())["drbd.connection"]["connection"] == "StandAlone"
