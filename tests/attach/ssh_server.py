"""An SSH server for one connection on its standard input, as a ProxyCommand. Its argument is its private key."""

import os
import socket
import subprocess
import sys
import threading

import paramiko


class Server(paramiko.ServerInterface):
    def get_allowed_auths(self, username):
        return "publickey"

    def check_auth_publickey(self, username, key):
        return paramiko.AUTH_FAILED if username == "stranger" else paramiko.AUTH_SUCCESSFUL

    def check_channel_request(self, kind, chanid):
        return paramiko.OPEN_SUCCEEDED

    def check_channel_exec_request(self, channel, command):
        threading.Thread(target=run, args=(channel, command.decode()), daemon=True).start()
        return True


def run(channel, command):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    process = subprocess.Popen(
        f"export SSH_CONNECTION='10.0.0.1 5 10.0.0.2 22'; {command}", shell=True, bufsize=0, **pipes
    )

    def forward_input():
        while data := channel.recv(65536):
            process.stdin.write(data)
        process.stdin.close()

    threading.Thread(target=forward_input, daemon=True).start()
    while data := process.stdout.read(65536):
        channel.sendall(data)
    channel.sendall_stderr(process.stderr.read())
    channel.close()


def copy(source, target):
    while data := os.read(source, 65536):
        os.write(target, data)
    os._exit(0)


if __name__ == "__main__":
    ours, theirs = socket.socketpair()  # ssh gives a proxy two pipes
    threading.Thread(target=copy, args=(0, theirs.fileno()), daemon=True).start()
    transport = paramiko.Transport(ours)
    transport.add_server_key(paramiko.Ed25519Key.from_private_key_file(sys.argv[1]))
    transport.start_server(threading.Event(), Server())
    copy(theirs.fileno(), 1)
